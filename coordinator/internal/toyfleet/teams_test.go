package toyfleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepAs runs two lengths of ESMFold under a team's name, with overrides.
func (r *Rig) sweepAs(team string, request coordinator.SubmitRequest, set ...string) coordinator.SubmitReply {
	r.T.Helper()
	request.Source = fmt.Sprintf("apiVersion: oomfleet/v1\nname: %s\nworkload: {name: esmfold}\nsearch: {checks: 0}\n"+
		"axes: {seq_len: [64, 68], driver: installed}\n", team)
	request.Origin = proto.OriginSimulated
	request.Set = set
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	r.Settle()
	return reply
}

// previewRemoval returns what removing a sweep would change.
func (r *Rig) previewRemoval(id proto.MatrixID) coordinator.Preview {
	r.T.Helper()
	result, err := r.Leader.Retract(r.T.Context(), coordinator.RetractRequest{Sweep: id, Remove: true, DryRun: true})
	r.Must(err)
	return *result.Preview
}

const coarseStep = "quota.step=1GiB"

func TestTheFinestResultOfASizeWins(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.sweepAs("team-a", coordinator.SubmitRequest{})
	formula := r.allDrivers(0, 0).Set
	between := r.QuotaOf(66).Card
	r.sweepAs("team-b", coordinator.SubmitRequest{}, coarseStep)
	if now := r.allDrivers(0, 0).Set; TermsOf(now) != TermsOf(formula) || now[0].Revision != formula[0].Revision {
		t.Errorf("a coarser sweep changed\n%sinto revision %d\n%s", TermsOf(formula), now[0].Revision, TermsOf(now))
	}
	if now := r.QuotaOf(66).Card; now != between {
		t.Errorf("the reserve between the cells went from %s to %s", between, now)
	}

	alone := r.formulaReserve(68)
	r = NewRig(t, r.Memory, sim.Driver)
	r.sweepAs("team-b", coordinator.SubmitRequest{}, coarseStep)
	fine := r.sweepAs("team-a", coordinator.SubmitRequest{})
	if now := r.formulaReserve(68); now != alone {
		t.Errorf("a fine sweep after the coarse one gives %s, and alone %s", now, alone)
	}
	r.RemoveSweep(fine.Matrix.ID)
	if now := r.formulaReserve(68); now != alone {
		t.Errorf("the recordings of the coarse sweep give %s, and the fine results gave %s", now, alone)
	}
}

func TestAnUpperBoundRaisesNoAnswer(t *testing.T) {
	memory := NewCardMemory()
	for _, set := range [][]string{
		{"quota.min=16GiB"}, {"quota.min=16GiB", "search.strategy=bisect"},
		{coarseStep}, {coarseStep, "search.certify=none"},
	} {
		r := NewRig(t, memory, sim.Driver)
		r.sweepAs("team-a", coordinator.SubmitRequest{})
		answers := func() []proto.Bytes {
			return []proto.Bytes{r.QuotaOf(66).Card, r.QuotaOf(67).Card, r.formulaReserve(66)}
		}
		before := answers()
		reply := r.sweepAs("team-b", coordinator.SubmitRequest{}, append(set, "axes.seq_len=66")...)
		for i, now := range answers() {
			if now > before[i]+proto.DefaultStep {
				t.Errorf("%v: answer %d rose from %s to %s", set, i, before[i], now)
			}
		}
		report, _ := r.Replica.View().Report(reply.Matrix.ID)
		if !report.Cells[0].AtMost {
			t.Errorf("%v: %s is reported as the boundary", set, report.Cells[0].Boundary.Boundary)
		}
	}
}

func TestAnUpperBoundAnswersWhereNothingElseDoes(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.sweepAs("team-b", coordinator.SubmitRequest{}, "quota.min=16GiB", "search.strategy=bisect")
	question := QuestionAbout(64)
	withoutTraces := quota.Adviser{View: r.Replica.View(), Now: r.Now, Agents: r.known}
	bound, err := withoutTraces.Recommend(question)
	r.Must(err)
	if !bound.AtMost || bound.Survive != 16*proto.GiB {
		t.Errorf("without a replay the boundary is %s, at most: %t", bound.Survive, bound.AtMost)
	}
	replayed, err := r.FullAdviser().Recommend(question)
	r.Must(err)
	if replayed.AtMost || replayed.Survive >= bound.Survive {
		t.Errorf("with a replay the boundary is %s, at most: %t", replayed.Survive, replayed.AtMost)
	}
}

func TestRemovingASweepPreviewsTheSizesThatAFormulaLoses(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	short := r.sweepAs("short", coordinator.SubmitRequest{})
	long := r.sweepAs("long", coordinator.SubmitRequest{}, "axes.seq_len=72")
	changes := r.previewRemoval(long.Matrix.ID).Formulas
	if len(changes) != 1 || changes[0].Before.SeqLen[1] != 72 || changes[0].After.SeqLen[1] != 68 {
		t.Errorf("removing the longest size: %+v", changes)
	}
	r.RemoveSweep(long.Matrix.ID)
	changes = r.previewRemoval(short.Matrix.ID).Formulas
	if len(changes) != 1 || changes[0].After != (proto.Domain{}) {
		t.Errorf("removing the last sweep: %+v", changes)
	}
}

func TestAQuestionKeepsTheParametersThatWereSweptFirst(t *testing.T) {
	const wide, usual = "workload.params.stem=float32", "workload.params.stem=bfloat16"
	for _, order := range [][2]string{{wide, usual}, {usual, wide}} {
		r := NewRig(t, NewCardMemory(), sim.Driver)
		first := r.sweepAs("team-a", coordinator.SubmitRequest{}, order[0])
		before := r.QuotaOf(64)
		later := strings.TrimPrefix(order[1], "workload.params.")
		reply := r.sweepAs("team-b", coordinator.SubmitRequest{}, order[1])
		if !strings.Contains(reply.Notices.Error(), later) {
			t.Errorf("team B is not told to name %s: %v", later, reply.Notices)
		}
		r.sweepAs("team-a", coordinator.SubmitRequest{Remeasure: true}, order[0])
		r.RemoveSweep(first.Matrix.ID)
		after := r.QuotaOf(64)
		if after.Card != before.Card || after.Params["stem"] != before.Params["stem"] {
			t.Errorf("%s for %v became %s for %v", before.Card, before.Params, after.Card, after.Params)
		}
		q := QuestionAbout(64)
		q.Params = map[string]string{"stem": strings.TrimPrefix(later, "stem=")}
		own, err := r.FullAdviser().Recommend(q)
		if err != nil || own.Params["stem"] != q.Params["stem"] {
			t.Errorf("team B gets %v, %v", own.Params, err)
		}
	}
}

func TestNoTwoVariantsHaveTheSameRevision(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.sweepAs("team-a", coordinator.SubmitRequest{})
	r.sweepAs("team-b", coordinator.SubmitRequest{}, "workload.params.recycles=3")
	r.setFirmware(Firmware)
	view := r.Replica.View()
	owners := map[int]registry.GroupKey{}
	for _, key := range view.GroupKeys() {
		for set := range view.NewestFirst(key) {
			if other, taken := owners[set.Revision]; taken {
				t.Errorf("revision %d is that of %s and of %s", set.Revision, other.Group, key.Group)
			}
			owners[set.Revision] = key
		}
	}
	if len(owners) < 4 {
		t.Errorf("want a fit and a raised formula for each team, got %v", owners)
	}
}

func TestAnotherJobsPolicyIsReplacedOnlyIfConfirmed(t *testing.T) {
	const policy, other = "rollout.on=new-stack", "workload.params.recycles=3"
	r := NewRig(t, NewCardMemory(), sim.Driver)
	inForce := func() proto.MatrixID {
		return rollout.PolicyNamed(r.Replica.View(), proto.OriginSimulated, "nightly").ID
	}
	r.sweepAs("nightly", coordinator.SubmitRequest{}, policy)
	wider := r.sweepAs("nightly", coordinator.SubmitRequest{}, policy, "axes.seq_len=64,65,68")
	if inForce() != wider.Matrix.ID {
		t.Fatal("other sizes need a confirmation")
	}
	asked := r.sweepAs("nightly", coordinator.SubmitRequest{}, policy, other)
	if inForce() != wider.Matrix.ID || asked.New != 2 || !strings.Contains(asked.Notices.Error(), "add --yes") {
		t.Errorf("without a confirmation, %s is in force after %+v", inForce(), asked)
	}
	confirmed := r.sweepAs("nightly", coordinator.SubmitRequest{ReplacePolicy: true}, policy, other)
	if inForce() != confirmed.Matrix.ID || confirmed.Replaced != wider.Matrix.ID {
		t.Errorf("with one, %s is in force after %+v", inForce(), confirmed)
	}
}

func TestEqualTermsKeepTheirRevisionAndGetTheNewEvidence(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.Sweep("")
	key := r.Replica.View().GroupKeys()[0]
	first := r.Replica.View().Coefficients[key]
	r.Submit(true, "")
	r.Settle()
	again := r.Replica.View().Coefficients[key]
	if again.Revision != first.Revision || again.Index != first.Index || slices.Equal(again.Evidence, first.Evidence) {
		t.Errorf("revision %d of %v became %d of %v", first.Revision, first.Evidence, again.Revision, again.Evidence)
	}
	r.setFirmware(Firmware)
	r.Submit(true, "")
	r.Settle()
	if changed := r.Replica.View().Coefficients[key]; changed.Revision <= first.Revision {
		t.Errorf("other terms kept revision %d", changed.Revision)
	}
}
