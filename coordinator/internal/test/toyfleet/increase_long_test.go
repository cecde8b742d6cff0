//go:build long

package toyfleet

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEveryReserveFollowsAFirmwareUpdate(t *testing.T) {
	memory := NewCardMemory()
	update := func(gpus ...*GPU) {
		for _, g := range gpus {
			g.Odd.Context = Firmware
		}
	}
	remeasure := func(r *Rig) {
		r.Submit(true, "")
		r.Settle()
	}
	scenarios := map[string]func(*Rig){
		"a check shows it":             func(r *Rig) { update(r.GPUs...); r.check() },
		"one matrix is measured again": func(r *Rig) { update(r.GPUs...); remeasure(r) },
		"both, and a new leader": func(r *Rig) {
			update(r.GPUs...)
			r.check()
			remeasure(r)
			r.Elect()
			r.check()
		},
	}
	for last := range 3 {
		scenarios[fmt.Sprint("node by node, with ", last, " last")] = func(r *Rig) {
			for i := range 3 {
				update(r.GPUs[(last+1+i)%3])
				r.check(r.GPUs[(last+1+i)%3])
			}
		}
	}
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) { followFirmwareUpdate(t, memory, scenario) })
	}
}

func followFirmwareUpdate(t *testing.T, memory *CardMemory, scenario func(*Rig)) {
	r, _ := twoMatrices(t, memory)
	before, _ := r.reserves(r.Replica.View())
	wantRaised := func(when string, view registry.View) (warnings int) {
		t.Helper()
		now, warnings := r.reserves(view)
		for i := range now {
			if more := now[i] - before[i]; more < Firmware-proto.MiB || more > Firmware+4*proto.MiB {
				t.Fatalf("%s the reserves are %v, and before the update %v", when, now, before)
			}
		}
		return warnings
	}
	scenario(r)
	if warnings := wantRaised("after the update", r.Replica.View()); (warnings > 0) != (len(r.Outdated()) > 0) {
		t.Errorf("%d warnings, and out of date are %v", warnings, r.Outdated())
	}
	var backup bytes.Buffer
	r.Must(r.Replica.View().WriteBackup(&backup))
	restored, err := registry.ReadBackup(&backup)
	r.Must(err)
	wantRaised("in a backup", restored)

	r.StartRemeasure(coordinator.SubmitRequest{})
	_, err = r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Origin: proto.OriginMeasured, Remeasure: true})
	refused, ok := errors.AsType[*coordinator.RefusedError](err)
	if !ok || refused.Why != coordinator.NothingOutdated {
		t.Fatalf("one more request: %v", err)
	}
	wantRaised("while the cells run again", r.Replica.View())
	r.Settle()
	if warnings := wantRaised("in the end", r.Replica.View()); warnings > 0 || r.Outdated() != nil {
		t.Errorf("in the end there are %d warnings, and out of date are %v", warnings, r.Outdated())
	}
}
