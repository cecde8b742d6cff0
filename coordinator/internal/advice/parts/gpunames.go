package parts

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// RefuseOtherModels refuses a request that got the results of one GPU model, while the name that it gave fits another
// of the fleet's just as well, as H100 does for the SXM and the PCIe card. The job may land on that one, whether or not
// it was measured there. It returns nil if there is none.
func (f *Fleet) RefuseOtherModels(origin proto.Origin, typed, chosen string) error {
	if typed == "" || typed == chosen {
		return nil
	}
	names := NamesGPU
	if cards.SameGPU(typed, chosen) {
		names = cards.SameGPU
	}
	others := lists.Keep(f.ListModels(origin), func(model string) bool {
		lacksForm := cards.StatesForm(typed) && !cards.StatesForm(model)
		return model != chosen && names(typed, model) && !lacksForm
	})
	if len(others) == 0 {
		return nil
	}
	refusal := answer.Refusef(answer.Ambiguous, "%.80q may mean the %s, which has results, or the fleet's %s",
		typed, chosen, strings.Join(others, " or "))
	return answer.WithWaysOut(refusal, answer.WayOut{Advice: "give the full name with", Parameter: "gpu"})
}
