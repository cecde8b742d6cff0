package memprofile

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Remedies returns up to three things to try, chosen by what holds the memory. The
// zero Profile gives the usual ones for training.
func (p Profile) Remedies() []string {
	const mixedPrecision = "mixed precision (torch.autocast)"
	usual := []string{"a smaller batch, with gradient accumulation", "gradient checkpointing", mixedPrecision}
	var remedies []string
	for i, k := range p.Kinds {
		if i > 0 && k.Bytes < p.Bytes/6 {
			break
		}
		switch k.Kind {
		case Activations, BackwardTemporaries, Other:
			if p.trains {
				remedies = append(remedies, usual...)
			} else { // inference, or training that never reached its backward pass
				remedies = append(remedies, "a smaller batch or input", "for training, gradient checkpointing or mixed precision",
					"for inference, torch.no_grad() and moving results to the CPU")
			}
		case OptimizerTemporaries:
			remedies = append(remedies, "fused=True or foreach=False in the optimizer")
		case OptimizerState:
			remedies = append(remedies, "an 8-bit optimizer, or sharding over GPUs (FSDP)")
		case Gradients:
			remedies = append(remedies, "training fewer parameters (LoRA, frozen layers)")
		case WeightCopies:
			remedies = append(remedies, "16-bit weights in place of autocast (for inference also cache_enabled=False)")
		case Weights:
			remedies = append(remedies, "16-bit or quantized weights, converted before they are moved to the GPU")
		}
	}
	if slices.ContainsFunc(p.Kinds, func(k KindBytes) bool { return k.Kind == WeightCopies }) {
		remedies = slices.DeleteFunc(remedies, func(r string) bool { return r == mixedPrecision })
	}
	if len(remedies) == 0 {
		remedies = usual
	}
	if p.Refused != nil && p.Refused.Bytes > max(p.Bytes, 256*proto.MiB) {
		remedies = slices.Insert(remedies, 0, "computing the refused tensor in smaller pieces")
	}
	return remedies[:min(3, len(remedies))]
}

// BatchMatters reports whether a smaller batch can help. It cannot if the job ran out of
// memory while loading or in the optimizer, and held little but the model.
func (p Profile) BatchMatters() bool {
	var varying proto.Bytes
	for _, k := range p.Kinds {
		if k.Kind == Activations || k.Kind == BackwardTemporaries || k.Kind == Other {
			varying += k.Bytes
		}
	}
	return p.refusedIn != loading && p.refusedIn < optimizerSetup || varying > p.Bytes/20
}
