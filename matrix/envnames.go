package matrix

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// knownVariables returns variables that people set to change a job's memory, and real ones that resemble them.
func knownVariables() []string {
	return []string{
		allocator.EnvConf,
		allocator.EnvConfNew,
		workspaceConf,
		"CUBLASLT_WORKSPACE_SIZE",
		"CUDA_LAUNCH_BLOCKING",
		"CUDA_MODULE_DATA_LOADING",
		"CUDA_MODULE_LOADING",
		"CUDNN_CONV_WSCAP_DBG",
		"HIPBLASLT_WORKSPACE_SIZE",
		"HIPBLAS_WORKSPACE_CONFIG",
		"NVIDIA_TF32_OVERRIDE",
		"PYTORCH_HIP_ALLOC_CONF",
		"TORCH_ALLOW_TF32_CUBLAS_OVERRIDE",
		"TORCH_CUBLASLT_UNIFIED_WORKSPACE",
		"TORCH_CUDNN_V8_API_DISABLED",
	}
}

// maxTypos is by how many letters a name may differ from a known one, and still be taken for a mistake.
const maxTypos = 3

// warnOfMisspeltName gives notice of a variable that torch would ignore, although it was probably meant for it.
func (r *reader) warnOfMisspeltName(p pair, path string) {
	if slices.Contains(allocator.Keys(), strings.ToLower(p.name)) {
		r.notice(p.key, "%s: %s is an option of the allocator, and has no effect as a variable; "+
			`write %s: "%s:%s"`, path, p.name, allocator.EnvConf, strings.ToLower(p.name), p.choices[0].text)
		return
	}
	if meant := r.guessVariable(p); meant != "" {
		r.notice(p.key, "%s: %s is passed on as it is, but torch and CUDA do not read it; did you mean %s?",
			path, p.name, meant)
	}
}

// guessVariable returns the known variable that another one resembles by its name or its value, or "".
func (r *reader) guessVariable(p pair) string {
	if slices.Contains(knownVariables(), p.name) {
		return ""
	}
	if _, isKnown := r.resembled[p.name]; !isKnown {
		r.resembled[p.name] = findResembled(p.name)
	}
	if meant := r.resembled[p.name]; meant != "" {
		return meant
	}
	for _, c := range p.choices {
		if isTail(c.text) {
			return allocator.EnvConf
		}
		if workspaceForm.MatchString(c.text) {
			return workspaceConf
		}
	}
	return ""
}

// findResembled returns the known variable that a name may be a misspelling of, or "".
func findResembled(name string) string {
	upper := strings.ToUpper(name)
	best := ""
	least := maxTypos + 1
	for _, known := range knownVariables() {
		if d := distance(upper, known); d < least {
			best = known
			least = d
		}
	}
	return best
}
