package runner

import (
	"maps"
	"slices"
	"strings"
)

// readWhenCUDAStarts are the variables that a fork can still set.
var readWhenCUDAStarts = []string{
	"PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF", "CUBLAS_WORKSPACE_CONFIG", "CUDA_MODULE_LOADING",
}

// ReadAtImport returns those of a cell's variables that a library may read when it is imported. An interpreter that
// has imported torch without them cannot run the cell.
func ReadAtImport(env map[string]string) map[string]string {
	early := maps.Clone(env)
	maps.DeleteFunc(early, func(name, value string) bool {
		return slices.Contains(readWhenCUDAStarts, name) && !strings.Contains(value, "backend:")
	})
	return early
}
