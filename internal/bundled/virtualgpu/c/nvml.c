// NVML: names, UUIDs, the memory that processes hold, and readings for loggers. This file and machine.c make
// libnvidia-ml.so.1.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the header below.
#include <sched.h>

enum { NVML_INVALID_ARGUMENT = 2, NVML_NOT_SUPPORTED = 3, NVML_NOT_FOUND = 6, NVML_INSUFFICIENT_SIZE = 7 };

// A card's handle is its index plus one.
static int index_of(Handle handle) { return (intptr_t)handle - 1; }

static int write_text(char* to, unsigned size, const char* text) {
  return (unsigned)snprintf(to, size, "%s", text) < size ? SUCCESS : NVML_INSUFFICIENT_SIZE;
}

API int nvmlInit(void) { return SUCCESS; }
API int nvmlInit_v2(void) { return SUCCESS; }
API int nvmlInitWithFlags(void) { return SUCCESS; }
API int nvmlShutdown(void) { return SUCCESS; }
API int nvmlSystemGetDriverVersion(char* text, unsigned size) { return write_text(text, size, DRIVER_VERSION); }
API int nvmlSystemGetNVMLVersion(char* text, unsigned size) { return write_text(text, size, DRIVER_VERSION); }
API int nvmlDeviceGetName(UNUSED Handle handle, char* text, unsigned size) { return write_text(text, size, card.name); }

API int nvmlSystemGetCudaDriverVersion_v2(int* version) { return ANSWER(version, DRIVER_CUDA_VERSION); }
ALIAS(nvmlSystemGetCudaDriverVersion, nvmlSystemGetCudaDriverVersion_v2);

API int nvmlDeviceGetCount_v2(unsigned* count) { return ANSWER(count, card.count); }

API int nvmlDeviceGetHandleByIndex_v2(unsigned index, Handle* handle) {
  *handle = (Handle)(intptr_t)(index + 1);
  return index < (unsigned)card.count ? SUCCESS : NVML_INVALID_ARGUMENT;
}

API int nvmlDeviceGetHandleByPciBusId_v2(const char* id, Handle* handle) {
  unsigned bus;
  return sscanf(id, "%*x:%x", &bus) == 1 ? nvmlDeviceGetHandleByIndex_v2(bus, handle) : NVML_NOT_FOUND;
}

API int nvmlDeviceGetHandleByUUID(const char* uuid, Handle* handle) {
  for (int i = 0; i < card.count; i++) {
    char own[64];
    write_uuid(i, own, sizeof own);
    if (strcmp(uuid, own) == 0) return nvmlDeviceGetHandleByIndex_v2(i, handle);
  }
  return NVML_NOT_FOUND;
}

API int nvmlDeviceGetUUID(Handle handle, char* text, unsigned size) {
  write_uuid(index_of(handle), text, size);
  return SUCCESS;
}

typedef struct {
  size_t total, free, used;
} MemoryInfo;

// This first version counts the driver's own memory as used.
API int nvmlDeviceGetMemoryInfo(Handle handle, MemoryInfo* info) {
  size_t used = sum_usage(index_of(handle));
  if (used > card.total && imitates_wsl()) used = card.total;
  *info = (MemoryInfo){card.total + card.reserved, used < card.total ? card.total - used : 0, used + card.reserved};
  return SUCCESS;
}

typedef struct {
  unsigned version;
  size_t total, reserved, free, used;
} MemoryInfo2;

API int nvmlDeviceGetMemoryInfo_v2(Handle handle, MemoryInfo2* info) {
  MemoryInfo first;
  nvmlDeviceGetMemoryInfo(handle, &first);
  *info = (MemoryInfo2){info->version, first.total, card.reserved, first.free, first.used - card.reserved};
  return SUCCESS;
}

#define READING(name, value) \
  API int nvmlDeviceGet##name(UNUSED Handle handle, unsigned* to) { return ANSWER(to, value); }
// These take the number of a sensor or a clock.
#define READING_OF(name, value) \
  API int nvmlDeviceGet##name(UNUSED Handle handle, UNUSED int which, unsigned* to) { return ANSWER(to, value); }

READING(Index, index_of(handle))
READING(MinorNumber, index_of(handle))
READING(GraphicsRunningProcesses_v3, 0)
READING(ComputeMode, 0)
READING(PerformanceState, 0)
READING(FanSpeed, 0)
READING(PowerUsage, IDLE_WATTS * 1000)
READING(EnforcedPowerLimit, MAX_WATTS * 1000)
READING(PowerManagementLimit, MAX_WATTS * 1000)
READING_OF(Temperature, IDLE_CELSIUS)
READING_OF(ClockInfo, CLOCK_KHZ / 1000)
READING_OF(MaxClockInfo, CLOCK_KHZ / 1000)

API int nvmlDeviceGetUtilizationRates(UNUSED Handle handle, unsigned* rates) {
  return ANSWER(&rates[0], 0) ?: ANSWER(&rates[1], 0);
}

API int nvmlDeviceGetCudaComputeCapability(UNUSED Handle handle, unsigned* major, unsigned* minor) {
  return ANSWER(major, card.major) ?: ANSWER(minor, card.minor);
}

API int nvmlDeviceGetTotalEnergyConsumption(UNUSED Handle handle, uint64_t* millijoules) {
  return ANSWER(millijoules, 0);
}

// The first version of this record ends after the bytes; the third has two more numbers.
static int list_processes(Handle handle, unsigned* count, char* records, size_t record_size) {
  Usage list[MAX_PROCESSES];
  unsigned room = *count;
  *count = list_usage(index_of(handle), list);
  if (*count > room) return NVML_INSUFFICIENT_SIZE;
  bool hides_sizes = imitates_wsl();
  for (unsigned i = 0; i < *count; i++) {
    if (hides_sizes) list[i].bytes = SIZE_MAX;  // NVML_VALUE_NOT_AVAILABLE
    memcpy(records + i * record_size, &list[i], sizeof(Usage));
  }
  return SUCCESS;
}

API int nvmlDeviceGetComputeRunningProcesses(Handle handle, unsigned* count, char* records) {
  return list_processes(handle, count, records, sizeof(Usage));
}

API int nvmlDeviceGetComputeRunningProcesses_v3(Handle handle, unsigned* count, char* records) {
  return list_processes(handle, count, records, sizeof(Usage) + 2 * sizeof(unsigned));
}

// Accelerate binds each rank to the processors near its card. Here those are all that the process may use.
API int nvmlDeviceGetCpuAffinity(UNUSED Handle handle, unsigned words, unsigned long* set) {
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) return NVML_NOT_SUPPORTED;
  size_t size = words * sizeof *set;
  memcpy(memset(set, 0, size), &allowed, size < sizeof allowed ? size : sizeof allowed);
  return SUCCESS;
}
ALIAS(nvmlDeviceGetCpuAffinityWithinScope, nvmlDeviceGetCpuAffinity);
API int nvmlDeviceSetCpuAffinity(void) { return SUCCESS; }
API int nvmlDeviceClearCpuAffinity(void) { return SUCCESS; }

// nvmlPciInfo_t.
typedef struct {
  char short_id[16];
  unsigned domain, bus, device, device_id, subsystem_id;
  char id[32];
} PciInfo;

API int nvmlDeviceGetPciInfo_v3(Handle handle, PciInfo* info) {
  enum { NVIDIA = 0x10de };
  *info = (PciInfo){.bus = (unsigned char)index_of(handle), .device_id = NVIDIA};
  snprintf(info->short_id, sizeof info->short_id, "0000:%02hhX:00.0", info->bus);
  snprintf(info->id, sizeof info->id, "00000000:%02X:00.0", info->bus);
  return SUCCESS;
}

// PyTorch and monitors require these to exist. Many real cards give the same answer.
#define NO_READING(name) \
  API int nvmlDeviceGet##name(void) { return NVML_NOT_SUPPORTED; }

NO_READING(MigMode)
NO_READING(NvLinkState)
NO_READING(NvLinkRemoteDeviceType)
NO_READING(NvLinkRemotePciInfo_v2)
NO_READING(P2PStatus)
NO_READING(MemoryAffinity)
NO_READING(NumaNodeId)
NO_READING(Serial)
NO_READING(EccMode)
NO_READING(PcieThroughput)

// The beginning of nvmlGpuFabricInfoV_t.
typedef struct {
  unsigned version;
  unsigned char cluster[16];
  int status;
  unsigned clique;
  unsigned char state;
} FabricInfo;

// With expandable segments, torch 2.13 requires this call to succeed. State 0 means no fabric.
API int nvmlDeviceGetGpuFabricInfoV(UNUSED Handle handle, FabricInfo* info) { return ANSWER(&info->state, 0); }
