package runner

import "testing"

// The parent has imported torch, so its forks are too late for what torch reads on import.
func TestVariablesThatMayBeReadOnImportGetANewInterpreter(t *testing.T) {
	files := map[string]string{"ask.py": `import runner
for env in [
    {},
    {"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True", "CUBLAS_WORKSPACE_CONFIG": ":16:8"},
    {"PYTORCH_CUDA_ALLOC_CONF": "backend:cudaMallocAsync"},
    {"TORCH_COMPILE_DISABLE": "1"},
    {"CUDA_MODULE_LOADING": "EAGER", "OF_ANOTHER_LIBRARY": ""},
]:
    print(runner.needs_new_interpreter(env), end=" ")
`}
	if got := python(t, files); got != "False False True True True" {
		t.Error(got)
	}
}
