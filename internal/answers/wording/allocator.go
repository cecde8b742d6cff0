package wording

import (
	"github.com/oomfleet/oomfleet/internal/answers/warning"
)

// Adaptive is for a job that has done without a workspace.
func Adaptive() warning.Warning {
	return Remark("adaptive: the job does without a workspace that does not fit, as convolutions do, so it may be " +
		"slower at a size that has not run; sweep the sizes that you use")
}

// OwnSettings is for a job that sets the allocator up itself.
func OwnSettings(conf string) warning.Warning {
	return Remark("the job itself sets PYTORCH_CUDA_ALLOC_CONF=%s, and the answer is for that; a cap that you "+
		"put into that variable would be lost", conf)
}

// UnknownSettings is for such a job if its recordings do not say what it sets.
func UnknownSettings() warning.Warning {
	return Remark("the job sets PYTORCH_CUDA_ALLOC_CONF itself, and cannot be replayed unless it has run with " +
		"these variables and has set the same at every size")
}
