package matrix

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

// deviceName matches how PyTorch, CUDA_VISIBLE_DEVICES and Linux name one device of a host.
var deviceName = lazyregexp.New(`^(?i)(?:(?:cuda|gpu|cpu|/dev/nvidia)[: ]?[0-9]*|[0-9]{1,2}` +
	`|(?:GPU|MIG)-[0-9a-f]{8}-.*)$`)

// matchGPU returns the agents' name for the GPU in target.gpu, which may be a short name like
// "RTX 5090". It returns "" after an error.
func (r *reader) matchGPU(at *yaml.Node, name string, models []string) string {
	if slices.Contains(models, name) {
		return name
	}
	matches := slices.DeleteFunc(slices.Clone(models), func(model string) bool { return !cards.SameGPU(name, model) })
	others := ""
	if len(models) > 0 {
		others = " (there is " + strings.Join(models, ", ") + ")"
	}
	switch {
	case len(matches) == 1:
		return matches[0]
	case len(matches) > 1:
		r.fail(at, "target.gpu %s matches %d models; name one of %s", name, len(matches), strings.Join(matches, ", "))
		return ""
	case isShortName(name):
		// No driver reports this name, so cells made with it would wait forever.
		r.fail(at, "no registered agent has the GPU %s%s; start one, or give the full name that nvidia-smi prints, "+
			"like NVIDIA GeForce RTX 5090, to let the cells wait for one", name, others)
		return ""
	case len(models) > 0:
		r.notice(at, "no registered agent has the GPU %s%s; its cells wait until one comes online%s", name, others, suggestion(name, models))
	}
	return name
}

// isShortName reports whether name is a known card without the brand that drivers put first.
func isShortName(name string) bool {
	_, known := cards.Lookup(name)
	return known && !cards.HasBrand(name)
}
