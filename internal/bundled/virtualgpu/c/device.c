// Devices, their properties and their contexts. CUDA_VERSION is that of the torch that the library is built for.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the header below.
#include <dlfcn.h>

// The same on every card since compute capability 7.0.
enum { WARP = 32, BLOCK_THREADS = 1024, REGISTERS = 65536, DEFAULT_SHARED = 49152, CONSTANT_MEMORY = 65536 };

static __thread int current;
static bool has_context[MAX_CARDS];

int current_device(void) { return current; }

// Returns the card behind a device number, or -1. Like the driver, it stops at the first entry of
// CUDA_VISIBLE_DEVICES that names no card.
int card_of(int device) {
  const char* entry = getenv("CUDA_VISIBLE_DEVICES");
  if (device < 0 || device >= card.count) return -1;
  if (!entry) return device;
  for (;; device--) {
    int index = -1;
    if (sscanf(entry, "GPU-%*x-0000-0000-0000-%x", (unsigned*)&index) != 1) sscanf(entry, "%d", &index);
    if (index < 0 || index >= card.count) return -1;
    if (device == 0) return index;
    entry = strchr(entry, ',');
    if (!entry++) return -1;
  }
}

// Starts the driver, and returns why a device cannot be used.
static int open_device(int device) { return start_driver() ?: card_of(device) < 0 ? INVALID_DEVICE : SUCCESS; }

API int cudaGetDeviceCount(int* count) {
  if (start_driver() != SUCCESS) return NOT_INITIALIZED;
  for (*count = 0; card_of(*count) >= 0;) ++*count;
  return *count ? SUCCESS : NO_DEVICE;
}

// This one does not start the driver, so callers use it to ask whether anybody has.
API int cuDeviceGetCount(int* count) { return is_driver_running() ? cudaGetDeviceCount(count) : NOT_INITIALIZED; }

API int cudaGetDevice(int* device) { return start_driver() ?: ANSWER(device, current); }
ALIAS(cuCtxGetDevice, cudaGetDevice);

API int cuDeviceGet(int* device, int number) {
  *device = number;
  return open_device(number);
}

API int cuDevicePrimaryCtxRetain(Handle* context, int device) {
  int status = open_device(device);
  if (status != SUCCESS) return status;
  *context = &has_context[device];
  if (has_context[device]) return SUCCESS;
  status = add_usage(device, card.context);
  has_context[device] = status == SUCCESS;
  return status;
}

// Since CUDA 12, choosing a device creates its context.
API int cudaSetDevice(int device) {
  Handle context;
  int status = cuDevicePrimaryCtxRetain(&context, device);
  if (status == SUCCESS) current = device;
  return status;
}
API int cudaDeviceSynchronize(void) { return cudaSetDevice(current); }
API int cuCtxGetCurrent(Handle* context) { return cuDevicePrimaryCtxRetain(context, current); }

API int cuDevicePrimaryCtxGetState(int device, unsigned* flags, int* active) {
  if (card_of(device) < 0) return INVALID_DEVICE;
  *flags = 0;
  return ANSWER(active, has_context[device]);
}

API int cudaDeviceCanAccessPeer(int* can) { return ANSWER(can, 0); }

API int cudaDriverGetVersion(int* version) { return ANSWER(version, DRIVER_CUDA_VERSION); }
ALIAS(cuDriverGetVersion, cudaDriverGetVersion);

API int cudaRuntimeGetVersion(int* version) { return ANSWER(version, CUDA_VERSION); }

API int cuDeviceGetUuid(unsigned char* uuid, int device) {
  memset(uuid, 0, 16);
  for (int i = 0; i < 4; i++) uuid[i] = card.machine >> (24 - 8 * i);
  uuid[15] = card_of(device);
  return SUCCESS;
}

#if CUDA_VERSION < 13000
#define BEFORE_13(field) field;
#else
#define BEFORE_13(field)
#endif

// The start of cudaDeviceProp, from which CUDA 13 removed some fields. The hook checks the layout against torch.
// clang-format off
typedef struct {
  char name[256];
  unsigned char uuid[16], luid[12];
  size_t total, shared_per_block;
  int registers_per_block, warp;
  size_t pitch;
  int threads_per_block, block[3], grid[3]; BEFORE_13(int clock)
  size_t constant_memory;
  int major, minor;
  size_t texture_alignment, pitch_alignment; BEFORE_13(int overlap)
  int processors; BEFORE_13(int timeout)
  int integrated, can_map_host; BEFORE_13(int compute_mode) BEFORE_13(int linear_texture_limit)
  int texture_limits[25], surface_limits[14];
  size_t surface_alignment;
  int concurrent_kernels, ecc, pci_bus, pci_device, pci_domain, tcc, copy_engines, unified_addressing;
  BEFORE_13(int memory_clock)
  int bus_bits, l2, persisting_l2, threads_per_processor, stream_priorities, l1_support[2];
  size_t shared_per_processor;
  int registers_per_processor, managed_memory, board[2], host_atomics; BEFORE_13(int double_ratio)
  int host_access[4], cooperative_launch; BEFORE_13(int cooperative_devices)
  size_t shared_on_request;
  int page_tables[2], blocks_per_processor, policy_window;
  size_t reserved_shared;
} Properties;

API int cudaGetDeviceProperties(Properties *p, int device) {
  int status = open_device(device);
  if (status != SUCCESS) return status;
  memset(p, 0, CUDA_VERSION < 13000 ? 1032 : 1008);  // the size of the whole structure
  *p = (Properties){
      .total = card.total, .major = card.major, .minor = card.minor, .processors = card.processors, .l2 = card.l2,
      .threads_per_processor = card.threads_per_processor, .blocks_per_processor = card.blocks_per_processor,
      .shared_per_processor = card.shared_per_processor, .shared_on_request = card.shared_per_block,
      .shared_per_block = DEFAULT_SHARED, .reserved_shared = card.shared_per_processor - card.shared_per_block,
      .registers_per_block = REGISTERS, .registers_per_processor = REGISTERS, .constant_memory = CONSTANT_MEMORY,
      .warp = WARP, .threads_per_block = BLOCK_THREADS, .block = {1024, 1024, 64}, .grid = {INT32_MAX, 65535, 65535},
      .pitch = INT32_MAX, .texture_alignment = 512, .pitch_alignment = 32, .bus_bits = BUS_BITS, .copy_engines = 2,
      .can_map_host = 1, .concurrent_kernels = 1, .unified_addressing = 1, .stream_priorities = 1,
      .managed_memory = 1, .cooperative_launch = 1, .pci_bus = card_of(device)};
  strcpy(p->name, card.name);
  return cuDeviceGetUuid(p->uuid, device);
}
ALIAS(cudaGetDeviceProperties_v2, cudaGetDeviceProperties);

// The numbers are those of cudaDeviceAttr. The attributes that are left out are optional features, which this card
// does not have: clusters, memory pools, RDMA, fabric handles and the like.
API int cudaDeviceGetAttribute(int *value, unsigned attribute, int device) {
  const int values[] = {
      [1] = BLOCK_THREADS, /* block */ 1024, 1024, 64, /* grid */ INT32_MAX, 65535, 65535,
      [8] = DEFAULT_SHARED, CONSTANT_MEMORY, WARP, /* pitch */ INT32_MAX, REGISTERS, CLOCK_KHZ,
      [16] = card.processors, [33] = card_of(device), [36] = CLOCK_KHZ, BUS_BITS, card.l2, card.threads_per_processor,
      [41] = /* unified addressing */ 1, [75] = card.major, card.minor, [81] = card.shared_per_processor, REGISTERS,
      [95] = /* cooperative launch */ 1, [97] = card.shared_per_block, [106] = card.blocks_per_processor,
      [111] = card.shared_per_processor - card.shared_per_block};
  *value = attribute < sizeof values / sizeof *values ? values[attribute] : 0;
  return start_driver();
}
// clang-format on
ALIAS(cuDeviceGetAttribute, cudaDeviceGetAttribute);

API int cuGetErrorString(UNUSED int status, const char** text) {
  return ANSWER(text, "the virtual GPU refused this call");
}

static int refuse_driver_function(void) {
  return refuse("a driver function that was looked up by name", NOT_SUPPORTED);
}

// PyTorch looks up many functions that it never calls, so an unknown one fails only when it is called.
API int cudaGetDriverEntryPoint(const char* name, void** function, UNUSED uint64_t flags, int* status) {
  *function = dlsym(RTLD_DEFAULT, name) ?: (void*)refuse_driver_function;
  if (status) *status = SUCCESS;
  return SUCCESS;
}

API int cudaGetDriverEntryPointByVersion(const char* name, void** function, UNUSED unsigned version, uint64_t flags,
                                         int* status) {
  return cudaGetDriverEntryPoint(name, function, flags, status);
}

// A library that has its own copy of the CUDA runtime needs these private tables. It gets an error, which it raises.
API int cuGetExportTable(void** table) {
  report("runtime", "a library with its own copy of the CUDA runtime");
  *table = NULL;
  return NOT_SUPPORTED;
}
