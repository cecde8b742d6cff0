package quota_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var randomRegistries = flag.Uint64("registries", 8, "how many random registries to ask with a kept and a new index")

// asker returns an answer or a refusal, in JSON.
type asker func(quota.Adviser) string

func openAdviser(view registry.View, index *quota.Index) quota.Adviser {
	agents := func() []proto.AgentInfo {
		return inventory.List(view, inventory.LastOnline(view), nil, view.AppliedTime)
	}
	return quota.Adviser{View: view, Index: index, Agents: agents}
}

func describeAnswer(answer any, err error) string {
	if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(answer)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func findFormulas(a quota.Adviser, request formulalookup.Request) (formulalookup.Result, error) {
	found, err := formulalookup.Find(a, request, nil)
	if err != nil {
		return formulalookup.Result{}, err
	}
	return found.Result, nil
}

// drawQuestions returns one of each kind about the same job.
func (r *randomRegistry) drawQuestions() map[string]asker {
	driver := anyOf(r, madeUpDrivers[0], madeUpDrivers[0], madeUpDrivers[1], answer.AllDrivers, "")
	q := answer.Question{
		Subject: answer.Subject{Workload: madeUpJob, Driver: driver, Env: r.drawEnv()},
		SeqLen:  anyOf(r, 10*(1+r.IntN(5)), 5+r.IntN(55)),
		Batch:   anyOf(r, 1, 1, 2, 3, 4, 5),
		Kind:    anyOf(r, proto.QuotaAllocator, proto.QuotaAllocator, proto.QuotaProcess),
		Torch:   anyOf(r, "", "", "2.11", madeUpTorches[1]),
		Origin:  madeUpOrigin,
	}
	limit := madeUpNeed(q.SeqLen, q.Batch) + 200*proto.MiB
	formula := formulalookup.Request{Workload: madeUpJob, Driver: driver, Env: q.Env, Torch: q.Torch}
	pin := formula
	pin.Revision = 1 + r.IntN(2)
	return map[string]asker{
		"quota":       func(a quota.Adviser) string { return describeAnswer(a.Recommend(q)) },
		"max-seq-len": func(a quota.Adviser) string { return describeAnswer(a.FindLargest(q, limit)) },
		"formula":     func(a quota.Adviser) string { return describeAnswer(findFormulas(a, formula)) },
		"pin":         func(a quota.Adviser) string { return describeAnswer(findFormulas(a, pin)) },
	}
}

// The index is also asked about older views, as when two requests overtake each other.
func TestAKeptIndexAnswersLikeANewOne(t *testing.T) {
	t.Parallel()
	for seed := range *randomRegistries {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newRandomRegistry(seed)
			var kept quota.Index
			var views []registry.View
			for round := range 50 {
				for range 1 + r.IntN(10) {
					r.step()
				}
				views = append(views, r.view)
				view := views[max(0, round-anyOf(r, 0, 0, 0, 1, 5))]
				var fresh quota.Index
				for kind, ask := range r.drawQuestions() {
					got := ask(openAdviser(view, &kept))
					if want := ask(openAdviser(view, &fresh)); got != want {
						t.Fatalf("in round %d, the %s is\n%s\nand with a new index\n%s", round, kind, got, want)
					}
				}
			}
		})
	}
}
