package webhook

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

// HAMi's annotations and resources.
const (
	hamiUseType    = "nvidia.com/use-gputype"
	hamiAvoidType  = "nvidia.com/nouse-gputype"
	hamiMemory     = "nvidia.com/gpumem"
	hamiPercentage = "nvidia.com/gpumem-percentage"
)

// GPUTypes are the parts of names by which a pod tells HAMi which cards to use, and which to avoid. HAMi looks for them
// anywhere in a card's name, whatever the case, so A10 also stands for an A100 (its function checkGPUtype).
type GPUTypes struct{ Use, Avoid []string }

func (p pod) readGPUTypes() GPUTypes {
	read := func(annotation string) []string {
		return lists.AddNew(nil, strings.Split(p.Metadata.Annotations[annotation], ",")...)
	}
	return GPUTypes{Use: read(hamiUseType), Avoid: read(hamiAvoidType)}
}

// Choose returns the models that a pod may land on, given those that it would without these types. A type that names
// none of them counts as a model of its own, since the cluster may have cards that the fleet does not know.
func (t GPUTypes) Choose(models []string) ([]string, error) {
	chosen := slices.Clone(models)
	if t.Use != nil {
		chosen = nil
	}
	for _, part := range t.Use {
		chosen = lists.AddNew(chosen, listCardsOfType(part, models)...)
	}

	chosen = slices.DeleteFunc(chosen, func(model string) bool {
		return slices.ContainsFunc(t.Avoid, func(part string) bool { return containsFold(model, part) })
	})
	if len(chosen) == 0 || len(chosen) > max(maxCards, len(models)) {
		const form = "the limit depends on the card, which %s and %s do not tell: name one model in the first"
		return nil, fmt.Errorf(form, hamiUseType, hamiAvoidType)
	}
	return chosen, nil
}

// listCardsOfType returns the models that have a part in their name, and what else that part may stand for.
func listCardsOfType(part string, models []string) []string {
	name := strings.TrimSpace(part)
	matching := lists.Keep(models, func(model string) bool {
		return containsFold(model, name) || cards.SameGPU(model, name)
	})
	isNamed := slices.ContainsFunc(matching, func(model string) bool {
		return !cards.IsOtherModel(name, model)
	})
	switch known := cardsOfName(name); {
	case isNamed:
		return matching
	case known == nil && len(matching) == 0:
		return []string{name}
	default:
		return append(matching, known...)
	}
}

func containsFold(text, part string) bool {
	return strings.Contains(strings.ToUpper(text), strings.ToUpper(part))
}

// checkOwnHAMiLimit fails for a container that has a limit of HAMi's already. That is its author's choice, so it stays,
// but the error says if the job needs more.
func (h Handler) checkOwnHAMiLimit(ctx context.Context, c container, q Question) error {
	name := hamiMemory // HAMi prefers it to the percentage
	if c.Resources.Limits[name] == "" {
		name = hamiPercentage
	}
	if c.Resources.Limits[name] == "" {
		return nil
	}
	hasOwn := fmt.Errorf("the container has its own limit in %s", name)

	q.Format = jobspec.HAMi
	spec, err := h.ask(ctx, q)
	if err != nil {
		return fmt.Errorf("%w, which could not be checked: %w", hasOwn, err)
	}

	limit, isNumber := parseQuantity(c.Resources.Limits[name])
	if name == hamiPercentage {
		limit = limit * spec.CardMiB / 100
	}
	if isNumber && limit > 0 && limit < spec.GPUMem { // 0 is the whole card, or a share of an unknown one
		const form = "%w, which gives it %d MiB, but the job needs %d MiB: raise that limit, or remove it"
		return fmt.Errorf(form, hasOwn, limit, spec.GPUMem)
	}
	return hasOwn
}

// parseQuantity reads a whole number as Kubernetes writes it. An API server turns 7000 into 7k.
func parseQuantity(text string) (n int64, isNumber bool) {
	digits := strings.TrimRight(text, "kKMGi")
	factors := map[string]float64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30}
	factor, hasUnit := factors[text[len(digits):]]
	number, err := strconv.ParseFloat(digits, 64)
	return int64(number * factor), hasUnit && err == nil
}
