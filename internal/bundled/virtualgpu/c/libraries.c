// cuBLAS, cuSOLVER and cuFFT. PyTorch chooses the size of cuBLAS's workspaces itself, so they are exact.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the headers below.
#include <pthread.h>

API int cublasGetMathMode(UNUSED Handle handle, int* mode) { return ANSWER(mode, 0); }
ALIAS(cublasGetPointerMode_v2, cublasGetMathMode);

API int cublasLtMatmulAlgoGetHeuristic(UNUSED Handle handle, UNUSED Handle operation, UNUSED Handle a, UNUSED Handle b,
                                       UNUSED Handle c, UNUSED Handle d, UNUSED Handle preference, UNUSED int wanted,
                                       void* results, int* count) {
  enum { RESULT_SIZE = 96 };
  memset(results, 0, RESULT_SIZE);
  return ANSWER(count, 1);
}

// Reports a guessed workspace. If it cannot be large, the report has an upper bound in MiB, which becomes a margin.
#define REPORT_WORKSPACE(library, most)                      \
  ((most) <= 32 * MIB    ? report("bounded", "32 " library)  \
   : (most) <= 128 * MIB ? report("bounded", "128 " library) \
                         : report("workspace", library))

// Reports the size that was guessed, by which the workspace is found in the recording, or 0 after too many sizes.
void report_workspace_size(size_t bytes) {
  enum { MAX_SIZES = 64, MAX_DIGITS = 24 };
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  static char sizes[MAX_SIZES][MAX_DIGITS];
  char size[MAX_DIGITS];
  snprintf(size, sizeof size, "%zu", bytes);
  pthread_mutex_lock(&lock);
  int i = 0;
  while (i < MAX_SIZES && sizes[i][0] && strcmp(sizes[i], size) != 0) i++;
  if (i < MAX_SIZES && !sizes[i][0]) strcpy(sizes[i], size);
  pthread_mutex_unlock(&lock);
  report("workspace size", i < MAX_SIZES ? sizes[i] : "0");
}

// NVIDIA gives no bound, so this one is generous: eight padded square matrices of complex doubles for each in the
// batch. The batched Jacobi solver took 8 KiB for each 4 x 4 matrix in cupy/cupy#7261, where this allows 162. Its
// successor divides and conquers, and is given 2 MiB more for each matrix.
void report_solver(int rows, int columns, int batch, bool is_divide_and_conquer) {
  double side = 32.0 + (rows > columns ? rows : columns);
  REPORT_WORKSPACE("cuSOLVER", batch * (8 * 16 * side * side + is_divide_and_conquer * 2 * MIB));
}

// A plan holds memory of its own for as long as PyTorch caches it. This much was measured in pytorch/pytorch#94893.
enum { FFT_PLAN_BYTES = 500 * 1024 };

// A plan's handle is its device plus one. cuFFT's status for a lack of memory is the runtime's.
API int cufftCreate(int* plan) {
  int device = current_device();
  return cudaSetDevice(device) ?: add_usage(device, FFT_PLAN_BYTES) ?: ANSWER(plan, device + 1);
}

API int cufftDestroy(int plan) { return add_usage(plan - 1, -FFT_PLAN_BYTES); }

// The workspace is taken to be one copy of the signals as complex floats.
API int cufftXtMakePlanMany(UNUSED int plan, int rank, const int64_t* sizes, UNUSED void* in_layout,
                            UNUSED int64_t in_stride, UNUSED int64_t in_distance, UNUSED int in_type,
                            UNUSED void* out_layout, UNUSED int64_t out_stride, UNUSED int64_t out_distance,
                            UNUSED int out_type, int64_t batch, size_t* workspace) {
  *workspace = batch * 2 * sizeof(float);
  for (int i = 0; i < rank; i++) *workspace *= sizes[i];
  REPORT_WORKSPACE("cuFFT", 16 * *workspace);  // its manual's worst case is eight copies, here of complex doubles
  report_workspace_size(*workspace);
  return SUCCESS;
}
