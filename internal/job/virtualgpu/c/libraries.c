// cuBLAS and cuFFT. PyTorch chooses the size of cuBLAS's workspaces itself, so they are exact.
#include "virtual.h"

API int cublasGetMathMode(UNUSED Handle handle, int* mode) {
  *mode = 0;
  return SUCCESS;
}
API int cublasGetPointerMode_v2(Handle handle, int* mode) { return cublasGetMathMode(handle, mode); }

API int cublasLtMatmulAlgoGetHeuristic(UNUSED Handle handle, UNUSED Handle operation, UNUSED Handle a, UNUSED Handle b,
                                       UNUSED Handle c, UNUSED Handle d, UNUSED Handle preference, UNUSED int wanted,
                                       void* results, int* count) {
  enum { RESULT_SIZE = 96 };
  memset(results, 0, RESULT_SIZE);
  *count = 1;
  return SUCCESS;
}

API int cufftCreate(int* plan) {
  *plan = 1;
  return SUCCESS;
}

// The workspace is taken to be one copy of the signals as complex floats.
API int cufftXtMakePlanMany(UNUSED int plan, int rank, const int64_t* sizes, UNUSED void* in_layout,
                            UNUSED int64_t in_stride, UNUSED int64_t in_distance, UNUSED int in_type,
                            UNUSED void* out_layout, UNUSED int64_t out_stride, UNUSED int64_t out_distance,
                            UNUSED int out_type, int64_t batch, size_t* workspace) {
  report("workspace", "cuFFT");
  *workspace = batch * 2 * sizeof(float);
  for (int i = 0; i < rank; i++) *workspace *= sizes[i];
  return SUCCESS;
}
