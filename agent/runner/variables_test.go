package runner

import (
	"maps"
	"testing"
)

// The parent has imported torch, so its forks are too late for what torch reads on import.
func TestVariablesThatMayBeReadAtImport(t *testing.T) {
	type env = map[string]string
	for _, c := range []struct{ all, want env }{
		{nil, nil},
		{env{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True", "CUBLAS_WORKSPACE_CONFIG": ":16:8"}, nil},
		{env{"PYTORCH_ALLOC_CONF": "backend:cudaMallocAsync"}, env{"PYTORCH_ALLOC_CONF": "backend:cudaMallocAsync"}},
		{env{"TORCH_COMPILE_DISABLE": "1"}, env{"TORCH_COMPILE_DISABLE": "1"}},
		{env{"CUDA_MODULE_LOADING": "EAGER", "OF_ANOTHER_LIBRARY": ""}, env{"OF_ANOTHER_LIBRARY": ""}},
	} {
		if got := ReadAtImport(c.all); !maps.Equal(got, c.want) {
			t.Errorf("%v gives %v, want %v", c.all, got, c.want)
		}
	}
}
