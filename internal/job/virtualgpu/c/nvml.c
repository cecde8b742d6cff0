// NVML: names, UUIDs and the memory that processes hold. This file and machine.c make libnvidia-ml.so.1.
#include "virtual.h"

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
API int nvmlSystemGetDriverVersion(char* text, unsigned size) { return write_text(text, size, "0.0.0-virtual"); }
API int nvmlDeviceGetName(UNUSED Handle handle, char* text, unsigned size) { return write_text(text, size, card.name); }

API int nvmlSystemGetCudaDriverVersion_v2(int* version) {
  *version = DRIVER_CUDA_VERSION;
  return SUCCESS;
}

API int nvmlDeviceGetCount_v2(unsigned* count) {
  *count = card.count;
  return SUCCESS;
}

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

API int nvmlDeviceGetMemoryInfo(Handle handle, MemoryInfo* info) {
  size_t used = sum_usage(index_of(handle));
  *info = (MemoryInfo){card.total, used < card.total ? card.total - used : 0, used};
  return SUCCESS;
}

// The first version of this record ends after the bytes; the third has two more numbers.
static int list_processes(Handle handle, unsigned* count, char* records, size_t record_size) {
  Usage list[MAX_PROCESSES];
  unsigned room = *count;
  *count = list_usage(index_of(handle), list);
  if (*count > room) return NVML_INSUFFICIENT_SIZE;
  for (unsigned i = 0; i < *count; i++) memcpy(records + i * record_size, &list[i], sizeof(Usage));
  return SUCCESS;
}

API int nvmlDeviceGetComputeRunningProcesses(Handle handle, unsigned* count, char* records) {
  return list_processes(handle, count, records, sizeof(Usage));
}

API int nvmlDeviceGetComputeRunningProcesses_v3(Handle handle, unsigned* count, char* records) {
  return list_processes(handle, count, records, sizeof(Usage) + 2 * sizeof(unsigned));
}

// PyTorch requires these to exist. A real card without NVLink gives the same answer.
API int nvmlDeviceGetNvLinkRemoteDeviceType(void) { return NVML_NOT_SUPPORTED; }
API int nvmlDeviceGetNvLinkRemotePciInfo_v2(void) { return NVML_NOT_SUPPORTED; }

// The beginning of nvmlGpuFabricInfoV_t.
typedef struct {
  unsigned version;
  unsigned char cluster[16];
  int status;
  unsigned clique;
  unsigned char state;
} FabricInfo;

// With expandable segments, torch 2.13 requires this call to succeed. State 0 means no fabric.
API int nvmlDeviceGetGpuFabricInfoV(Handle handle, FabricInfo* info) {
  (void)handle;
  info->state = 0;
  return SUCCESS;
}
