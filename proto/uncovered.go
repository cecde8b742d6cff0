package proto

// UncoveredGPU is a GPU on which an answer may be too low, so that a scheduler should keep the job off it.
type UncoveredGPU struct {
	Host   string          `json:"host"`
	UUID   string          `json:"uuid"`
	Agent  AgentID         `json:"agent"`
	Reason UncoveredReason `json:"reason"`
}

// UncoveredReason says why it is not known that an answer holds on a GPU. Later releases may add reasons.
type UncoveredReason string

// The reasons for which an answer does not cover a GPU.
const (
	// UncoveredDiffers means that the GPU needs more than the others, in a way that answers do not allow for.
	UncoveredDiffers UncoveredReason = "gpu_differs"
	// UncoveredDriver and UncoveredTorch mean that the job was not measured under the GPU's driver or torch.
	UncoveredDriver UncoveredReason = "driver_not_measured"
	UncoveredTorch  UncoveredReason = "torch_not_measured"
	// UncoveredJobChanged means that the GPU's agent has, or may have, a version of the job that was not measured.
	UncoveredJobChanged UncoveredReason = "job_changed"
	// UncoveredVariable means that an agent before 0.8.0 set one of the job's variables too late for it to take effect.
	UncoveredVariable UncoveredReason = "variable_not_in_force"
	// UncoveredContext means that the GPU's CUDA context was never measured, or not since its agent restarted.
	UncoveredContext UncoveredReason = "context_not_measured"
	// UncoveredOldResult means that the job's runs did not record the CUDA context of their GPU.
	UncoveredOldResult UncoveredReason = "result_without_baseline"
	// UncoveredFraction means that the GPU is larger than the card for which the cap's fraction was computed.
	UncoveredFraction UncoveredReason = "fraction_too_large"
)
