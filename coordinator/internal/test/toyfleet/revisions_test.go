package toyfleet

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// allDrivers reads the rig's formula for all drivers.
func (r *Rig) allDrivers(number int, asOf uint64) revision.Answer {
	book := revision.Open(r.Replica.View(), nil)
	for _, q := range FormulaQueries(book) {
		if q.All && q.OnlyTorch == "" {
			q.Revision, q.AsOf = number, asOf
			return book.Read(q)
		}
	}
	return revision.Answer{}
}

func (r *Rig) setFirmware(context proto.Bytes) {
	for _, g := range r.GPUs {
		g.Odd.Context = context
	}
	r.check()
}

func reserveLack(a revision.Answer) proto.Bytes { return a.Lack(a.Set.Target(proto.TargetReserve)[0]) }

func TestAPinKeepsItsTermsAndIsToldWhatItLacks(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	pins := PinLog{}
	r.Sweep(WithPolicy)
	r.check()
	r.Must(pins.Check(r.Replica.View()))
	first := r.allDrivers(0, 0).Set
	then := r.Replica.Index
	last := first[0].Revision
	setDriver := func(driver string, offset proto.Bytes) {
		r.GPUs[2].Driver = driver
		r.GPUs[2].ContextOffset = offset
		r.Settle()
	}
	for _, step := range []struct {
		do   func()
		lack proto.Bytes
		why  string
	}{
		{func() { setDriver(NextDriver, 48*proto.MiB) }, 48 * proto.MiB, ""},
		{func() { setDriver(sim.Driver, 0) }, 0, "now have driver " + sim.Driver + ": up to"},
		{func() { r.Elect(); r.setFirmware(Firmware) }, Firmware, "MiB more"},
	} {
		step.do()
		r.Must(pins.Check(r.Replica.View()))
		newest := r.allDrivers(0, 0).Set[0]
		why := r.Replica.View().Newest(registry.AllDriversKey(newest)).Why
		if newest.Revision <= last || !strings.Contains(why, step.why) {
			t.Errorf("revision %d follows %d, because %s", newest.Revision, last, why)
		}
		last = newest.Revision
		for _, a := range []revision.Answer{r.allDrivers(first[0].Revision, 0), r.allDrivers(0, then)} {
			lack := reserveLack(a)
			if TermsOf(a.Set) != TermsOf(first) || lack < step.lack || lack > step.lack+4*proto.MiB {
				t.Errorf("the pin lacks %s, want %s; its terms are\n%s", lack, step.lack, TermsOf(a.Set))
			}
		}
	}
}

func TestEachTorchHasRevisionsForAllDrivers(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	pins := PinLog{}
	r.Sweep(WithPolicy)
	r.Must(pins.Check(r.Replica.View()))
	r.GPUs[0].Odd.Torch = "2.12.0"
	r.Settle()
	r.Must(pins.Check(r.Replica.View()))
	if queries := FormulaQueries(revision.Open(r.Replica.View(), nil)); len(queries) != 5 {
		t.Errorf("want two groups, one formula for both and one for each, got %v", queries)
	}
}

func TestNoRevisionIsUsedTwiceAfterARestore(t *testing.T) {
	for _, newCluster := range []bool{false, true} {
		r := NewRig(t, NewCardMemory(), SameDriver(3)...)
		pins := PinLog{}
		r.Sweep("")
		r.check()
		var file bytes.Buffer
		r.Must(r.Replica.View().WriteBackup(&file))
		backup, err := registry.ReadBackup(&file)
		r.Must(err)
		for _, context := range []proto.Bytes{Firmware, 2 * Firmware} {
			r.setFirmware(context)
			r.Submit(true, "")
			r.Settle()
			r.Must(pins.Check(r.Replica.View()))
			lost := r.allDrivers(0, 0).Set[0].Revision
			index := r.Replica.Index
			if newCluster {
				r.Replica = coordinatortest.NewReplica()
				r.Replica.Index = index
				r.Wait(time.Hour)
				r.Elect()
				r.Settle()
			}
			r.Must(r.Replica.Restore(backup))
			r.Settle()
			r.Must(pins.Check(r.Replica.View()))
			if a := r.allDrivers(lost, 0); len(a.Set) > 0 || !r.Replica.View().Restores.HasLost(index) {
				t.Errorf("new cluster %v: revision %d outlived the restore", newCluster, lost)
			}
		}
	}
}

func TestAGPUThatKeepsChangingAddsFewRevisions(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, NextDriver)
	pins := PinLog{}
	r.Sweep("")
	key := registry.AllDriversKey(r.allDrivers(0, 0).Set[0])
	var counts []int
	for range 8 {
		for _, driver := range []string{sim.Driver, NextDriver} {
			r.GPUs[1].Driver = driver
			r.Settle()
			r.Must(pins.Check(r.Replica.View()))
			if got := r.allDrivers(0, 0).Set[0].Group.Driver; !strings.HasSuffix(got, driver) {
				t.Fatalf("the formula is for %s", got)
			}
		}
		counts = append(counts, len(r.Replica.View().Served[key]))
	}
	if counts[1] == counts[0] || counts[7] != counts[4] {
		t.Errorf("the revisions grew to %v", counts)
	}
}

func TestAFormulaThatIsNotStoredYetIsRightAndHasNoNumber(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.check()
	before := r.Replica.View().Served
	r.setFirmware(Firmware)
	stored := r.allDrivers(0, 0).Set
	view := r.Replica.View()
	view.Served = before
	old := map[string]registry.Member{"a": {ID: "a", CommandVersion: LastReleaseFormat}}
	for _, view.Members = range []map[string]registry.Member{nil, old} {
		book := revision.Open(view, nil)
		for _, q := range FormulaQueries(book) {
			set := book.Read(q).Set
			limits := slices.DeleteFunc(set, func(c proto.Coefficients) bool { return !c.IsLimit() })
			if TermsOf(limits) != TermsOf(stored) || limits[0].Revision != 0 {
				t.Errorf("members %v: revision %d is\n%s", view.Members, limits[0].Revision, TermsOf(limits))
			}
		}
	}
}

// A restored cluster stores no such revision until its last member has started, and has announced its version.
func TestANumberedFormulaIsFoundAtItsIndexWhileAMemberIsUnknown(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.Sweep("")
	key := registry.AllDriversKey(r.allDrivers(0, 0).Set[0])
	before := r.Replica.View().Served[key]
	r.setFirmware(Firmware)
	r.Submit(true, "")
	r.Settle()
	view := r.Replica.View()
	view.Served = maps.Clone(view.Served)
	view.Served[key] = before
	view.Members = map[string]registry.Member{"a": {ID: "a"}}
	book := revision.Open(view, nil)
	for _, q := range FormulaQueries(book) {
		newest := book.Read(q).Set
		q.AsOf = view.AppliedIndex
		if pinned := book.Read(q).Set; newest[0].Revision > 0 && TermsOf(pinned) != TermsOf(newest) {
			t.Errorf("the formula is\n%s\nbut its index gives\n%s", TermsOf(newest), TermsOf(pinned))
		}
	}
}
