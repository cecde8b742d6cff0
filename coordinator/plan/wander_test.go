package plan

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// wanderer applies what a registry takes, whether or not a plan asked for it: that
// reaches states which an orderly sweep seldom does.
type wanderer struct {
	*world
	dice  *rand.Rand
	cells []proto.Cell
	// mixed: some agents have another torch.
	mixed bool
}

func (w *wanderer) oneIn(n int) bool { return w.dice.IntN(n) == 0 }

func (w *wanderer) step(plan Actions) {
	at := w.dice.IntN(len(w.cells))
	key, v := registry.Key{Origin: w.key.Origin, Cell: w.cells[at].ID()}, w.machine.View()
	rec, id := v.Records.Get(key), proto.MatrixID(fmt.Sprint("s", w.index))
	program := v.Programs[registry.FamilyOf(key.Origin, w.cells[at])]
	switch {
	case rec == nil || w.oneIn(40):
		w.submit(id, proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}, w.cells[at:min(at+20, len(w.cells))]...)
	case len(plan.Build) > 0 && w.oneIn(2):
		set := reaching(plan.Build[0])
		if w.oneIn(4) {
			set.Program, set.Domains, set.Refused, set.NeedMore = "", nil, "they differ", !w.oneIn(4)
		}
		w.apply(registry.Command{SetProgram: &set})
	case len(plan.Fit) > 0 && w.oneIn(4):
		f := plan.Fit[0]
		set := registry.SetCoefficients{Key: f.Key, Models: []proto.Coefficients{{Origin: key.Origin, QuotaKind: f.Key.QuotaKind, Group: f.Group,
			Target: proto.TargetCap, Model: []byte(`{"inputs":"` + f.Inputs + `"}`)}}}
		for _, r := range f.Records[w.dice.IntN(2):] {
			if run := r.Recording(); run != nil {
				set.Evidence = append(set.Evidence, run.Task)
			}
		}
		w.apply(registry.Command{SetCoefficients: &set})
	case w.oneIn(20):
		w.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: rec.Sweeps[len(rec.Sweeps)-1]}})
	case len(rec.Open) > 0:
		w.end(rec.Open[0].Task)
	case rec.Settled != nil && w.oneIn(3):
		w.apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Origin: key.Origin, Cells: w.cells[at : at+1],
			Rollout: &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: proto.TriggerRepeat, Repeats: 1}}}})
	case w.oneIn(4):
		w.apply(registry.Command{Settle: &registry.Settle{Key: key, Runs: len(rec.Runs), Settlement: registry.Settlement{State: proto.CellCertified}}})
	case program.Usable() && w.oneIn(3):
		w.apply(registry.Command{SetPrediction: &registry.SetPrediction{Key: key, Prediction: proto.Prediction{Program: program.Digest, Refused: "not there"}}})
	default:
		request := registry.IssueRequest{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: 1, Repeat: rec.Settled != nil}
		if reply := w.apply(registry.Command{Issue: &registry.Issue{Seen: w.index, Requests: []registry.IssueRequest{request}}}); reply.Accepted && !w.oneIn(3) {
			w.end(reply.Issued[0])
		}
	}
}

// apply minds no refusal.
func (w *wanderer) apply(cmd registry.Command) registry.Reply {
	w.index++
	cmd.Version = registry.CommandVersion
	return w.machine.Apply(w.index, w.machine.View().AppliedTime, cmd)
}

func (w *wanderer) end(task proto.Task) {
	if w.torch = ""; w.mixed && w.oneIn(8) {
		w.torch = "2.12.0"
	}
	w.card.Total = proto.Bytes(80+w.dice.IntN(2)) * proto.GiB
	w.finish(task, proto.OutcomePass, "")
}

// The planner says what the reference does after any commands, and of earlier views
// in between, as after a restore.
func TestPlannerIsTheReference(t *testing.T) {
	lengths := []int{16, 32, 64, 96, 128, 256, 512, 1024, 4096, 20000}
	for seed := range uint64(30) {
		w := wanderer{world: newWorld(testCell(proto.QuotaAllocator), proto.Search{}), dice: rand.New(rand.NewPCG(seed, 0)), mixed: seed%4 == 0}
		w.cells = cellsOf(lengths[:1+seed%10], []int{2, 3, 16}[:1+seed%3], []int{0}, []string{"", "exp"}, proto.QuotaAllocator)
		var views []registry.View
		var want Actions
		for step := range 100 {
			w.step(want)
			v := w.machine.View()
			if views = append(views, v); w.oneIn(15) {
				v = views[w.dice.IntN(len(views))]
			}
			want = reference(v)
			if got := w.planner.Next(v); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d:\n got %+v\nwant %+v", seed, step, got, want)
			}
		}
	}
}
