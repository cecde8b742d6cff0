// Package presets has the names and default parameters of the built-in workloads. It is apart from package workloads,
// so that the registry can label a cell without importing the model of the allocator.
package presets

// The built-in workloads.
const (
	ESMFold  = "esmfold"
	ESMFold2 = "esmfold2"
)

// Defaults returns the parameters of a matrix that names none; nil for a workload that is
// not built in.
func Defaults(workload string) map[string]string {
	switch workload {
	case ESMFold:
		return map[string]string{
			"model": "esmfold_v1", "weights": "random", "stem": "bfloat16", "trunk": "float32", "recycles": "1",
		}
	case ESMFold2:
		return map[string]string{"weights": "random", "dtype": "bfloat16", "recycles": "3", "residues": "W"}
	}
	return nil
}
