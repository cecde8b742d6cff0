package toyfleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// twoMatrices is three checked GPUs after the rig's matrix and a second one.
func twoMatrices(t *testing.T, memory *CardMemory) (r *Rig, wide proto.MatrixID) {
	r = NewRig(t, memory, SameDriver(3)...)
	r.Sweep("")
	r.check()
	source := "apiVersion: oomfleet/v1\nname: wide\nworkload: {name: esmfold}\nsearch: {checks: 0}\naxes: {seq_len: [80, 96], driver: installed}\n"
	reply, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	r.Settle()
	return r, reply.Matrix.ID
}

// reserves returns the quotas' and the formulas' reserves at some lengths, and how many of the quotas have a warning.
func (r *Rig) reserves(view registry.View) (amounts []proto.Bytes, warnings int) {
	r.T.Helper()
	adviser := quota.Adviser{View: view, Now: r.Now, Agents: r.known}
	for _, length := range []int{64, 72, 80, 96} {
		for _, kind := range []proto.QuotaKind{proto.QuotaAllocator, proto.QuotaProcess} {
			a, err := adviser.Recommend(answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: "all"},
				SeqLen: length, Batch: 1, Kind: kind})
			r.Must(err)
			amounts = append(amounts, a.Reserve)
			if a.HasReason(warning.OutOfDate) {
				warnings++
			}
		}
		for _, set := range view.Coefficients {
			items := adviser.Formulas(set)
			at := slices.IndexFunc(items, func(c proto.Coefficients) bool {
				return c.Target == proto.TargetReserve && c.Domain.Contains(length, 1)
			})
			amounts = append(amounts, items[at].Bytes(length, 1))
		}
	}
	return amounts, warnings
}

func TestTheFindingNamesTheSweepsToMeasureAgain(t *testing.T) {
	memory := NewCardMemory()
	for _, change := range []sim.Oddities{{Context: Firmware}, {ECC: proto.GiB}} {
		r, wide := twoMatrices(t, memory)
		for _, g := range r.GPUs {
			g.Odd = change
		}
		r.check()
		if why := r.known()[0].Check.Why; !strings.Contains(why, "--remeasure") || len(r.Outdated()) != 2 {
			t.Errorf("%+v: out of date are %v, and the verdict says %q", change, r.Outdated(), why)
		}
		r.Submit(true, "")
		r.Settle()
		if got := r.Outdated(); !slices.Contains(got, wide) {
			t.Errorf("%+v: out of date are %v, want %s", change, got, wide)
		}
		// The other matrix's answers rest on its cells too, but need no more runs of their own.
		started := r.StartRemeasure(coordinator.SubmitRequest{})
		if len(started) != 1 || started[0].Matrix.Name != "wide" {
			t.Errorf("%+v: --remeasure starts %+v", change, started)
		}
		r.Settle()
		r.WantBehind("")
	}
}

func TestOneOddGPURaisesNothing(t *testing.T) {
	r, _ := twoMatrices(t, NewCardMemory())
	want, _ := r.reserves(r.Replica.View())
	for _, odd := range r.GPUs {
		for _, context := range []proto.Bytes{Firmware, 0} {
			odd.Odd.Context = context
			r.check()
			if got, _ := r.reserves(r.Replica.View()); !slices.Equal(got, want) {
				t.Errorf("with %s more on %s the reserves are %v, want %v", context, odd.ID, got, want)
			}
		}
	}
}

// The second matrix is measured under the old driver only, so its answer for the new one is carried over.
func TestACarriedOverReserveFollowsAFirmwareUpdate(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, sim.Driver, NextDriver)
	r.Sweep("")
	source := "apiVersion: oomfleet/v1\nname: chunks\nworkload: {name: esmfold}\nsearch: {checks: 0}\naxes: {seq_len: [384], chunk_size: 64, driver: " + sim.Driver + "}\n"
	_, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	r.Settle()
	r.check()
	reserve := func() proto.Bytes {
		adviser := quota.Adviser{View: r.Replica.View(), Now: r.Now, Agents: r.known}
		a, err := adviser.Recommend(answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: "all",
			ChunkSize: 64}, SeqLen: 384, Batch: 1, Kind: proto.QuotaAllocator})
		r.Must(err)
		return a.Reserve
	}
	before := reserve()
	r.GPUs[0].Odd.Context = Firmware
	r.GPUs[1].Odd.Context = Firmware
	r.check()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.Settle()
	r.GPUs[2].Odd.Context = Firmware
	r.check()
	if more := reserve() - before; more != Firmware {
		t.Errorf("the reserve grew by %s, want %s", more, Firmware)
	}
}

func TestAnswersFollowTheUsualCard(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	ask := func() (answer.Replicas, string) {
		r.check()
		adviser := quota.Adviser{View: r.Replica.View(), Now: r.Now, Agents: r.known}
		replicas, err := adviser.ReplicasOn(answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: "all"},
			SeqLen: 64, Batch: 1, Kind: proto.QuotaAllocator}, 0)
		r.Must(err)
		return replicas, strings.Join(replicas.At.Messages(), "\n")
	}
	const ecc, notCovered = 9 * proto.GiB, "this may not hold on the GPU of"
	before, _ := ask()
	r.GPUs[2].Odd.ECC = ecc
	if now, notes := ask(); now.Card != before.Card || !strings.Contains(notes, notCovered) {
		t.Errorf("with one odd GPU the card has %s, want %s, and the notes are:\n%s", now.Card, before.Card, notes)
	}
	r.GPUs[0].Odd.ECC = ecc
	r.GPUs[1].Odd.ECC = ecc
	now, notes := ask()
	hasShrunk := now.Card == before.Card-ecc && now.At.CardTotal == before.At.CardTotal-ecc
	if !hasShrunk || now.Replicas >= before.Replicas || strings.Contains(notes, notCovered) {
		t.Errorf("with ECC everywhere %d jobs fit in %s, and before %d in %s; the notes are:\n%s", now.Replicas, now.Card, before.Replicas, before.Card, notes)
	}
}
