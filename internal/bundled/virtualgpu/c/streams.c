// Streams, events, graphs and kernels. All work has finished as soon as it is queued.
#include "virtual.h"

// Handles are distinct numbers that nobody reads through.
int create_handle(Handle* handle) {
  static uintptr_t last = 1 << 16;
  *handle = (Handle)__atomic_add_fetch(&last, 64, __ATOMIC_RELAXED);
  return SUCCESS;
}

API int cudaDeviceGetStreamPriorityRange(int* lowest, int* highest) {
  *lowest = 0;
  *highest = -5;
  return SUCCESS;
}

API int cudaStreamGetPriority(UNUSED Handle stream, int* priority) { return ANSWER(priority, 0); }

// Autotuners divide by this time, so it is not zero.
API int cudaEventElapsedTime(float* milliseconds) { return ANSWER(milliseconds, 1); }
ALIAS(cudaEventElapsedTime_v2, cudaEventElapsedTime);

API int cudaLaunchHostFunc(UNUSED Handle stream, void (*function)(void*), void* argument) {
  function(argument);
  return SUCCESS;
}

API int cudaStreamAddCallback(Handle stream, void (*function)(Handle, int, void*), void* argument) {
  function(stream, SUCCESS, argument);
  return SUCCESS;
}

// The graph that is being captured. Every stream but the default one is taken to have joined the capture.
static Handle capture;

API int cudaStreamBeginCapture(void) { return create_handle(&capture); }

API int cudaStreamEndCapture(UNUSED Handle stream, Handle* graph) {
  *graph = capture;
  capture = NULL;
  return SUCCESS;
}

API int cudaStreamIsCapturing(Handle stream, int* status) { return ANSWER(status, stream && capture); }
ALIAS(cuStreamIsCapturing, cudaStreamIsCapturing);

API int cudaStreamGetCaptureInfo(Handle stream, int* status, uintptr_t* id, Handle* graph) {
  if (id) *id = (uintptr_t)capture;
  if (graph) *graph = capture;
  return cudaStreamIsCapturing(stream, status);
}
ALIAS(cudaStreamGetCaptureInfo_v2, cudaStreamGetCaptureInfo);

// PyTorch counts the nodes only to warn of an empty graph.
API int cudaGraphGetNodes(UNUSED Handle graph, Handle* nodes, size_t* count) {
  if (nodes) return refuse("listing the nodes of a CUDA graph", NOT_SUPPORTED);
  return ANSWER(count, 1);
}

API Handle* __cudaRegisterFatBinary(void) {
  static Handle module;
  return &module;
}

// Every kernel is described as a light one that was compiled for this card.
enum { KERNEL_THREADS = 1024, KERNEL_REGISTERS = 32, KERNEL_SHARED = 49152 };

typedef struct {
  size_t shared, constant, local;
  int threads, registers, ptx_version, binary_version, cache_mode, dynamic_shared, carveout;
} KernelAttributes;

API int cudaFuncGetAttributes(KernelAttributes* attributes) {
  int version = card.major * 10 + (card.major == 7 ? card.minor : 0);
  *attributes = (KernelAttributes){0, 0, 0, KERNEL_THREADS, KERNEL_REGISTERS, version, version, 0, KERNEL_SHARED, 0};
  return SUCCESS;
}

API int cuFuncGetAttribute(int* value, int attribute) {
  enum { MAX_THREADS = 0, REGISTERS = 4 };
  return ANSWER(value, attribute == MAX_THREADS ? KERNEL_THREADS : attribute == REGISTERS ? KERNEL_REGISTERS : 0);
}

API int cudaOccupancyMaxActiveBlocksPerMultiprocessor(int* blocks, UNUSED Handle kernel, int threads) {
  *blocks = card.threads_per_processor / (threads > 0 ? threads : 1);
  if (*blocks > card.blocks_per_processor) *blocks = card.blocks_per_processor;
  return SUCCESS;
}
ALIAS(cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags, cudaOccupancyMaxActiveBlocksPerMultiprocessor);
ALIAS(cuOccupancyMaxActiveBlocksPerMultiprocessor, cudaOccupancyMaxActiveBlocksPerMultiprocessor);
