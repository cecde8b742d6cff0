//go:build long

package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEveryReserveFollowsAFirmwareUpdate(t *testing.T) {
	memory := newCardMemory()
	update := func(gpus ...*rigGPU) {
		for _, g := range gpus {
			g.Odd.Context = firmware
		}
	}
	remeasure := func(r *rig) {
		r.submit(true, "")
		r.settle()
	}
	scenarios := map[string]func(*rig){
		"a check shows it":             func(r *rig) { update(r.gpus...); r.check() },
		"one matrix is measured again": func(r *rig) { update(r.gpus...); remeasure(r) },
		"both, and a new leader":       func(r *rig) { update(r.gpus...); r.check(); remeasure(r); r.elect(); r.check() },
	}
	for last := range 3 {
		scenarios[fmt.Sprint("node by node, with ", last, " last")] = func(r *rig) {
			for i := range 3 {
				update(r.gpus[(last+1+i)%3])
				r.check(r.gpus[(last+1+i)%3])
			}
		}
	}
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			r, _ := twoMatrices(t, memory)
			before, _ := r.reserves(r.replica.View())
			wantRaised := func(when string, view registry.View) (warnings int) {
				t.Helper()
				now, warnings := r.reserves(view)
				for i := range now {
					if more := now[i] - before[i]; more < firmware-proto.MiB || more > firmware+4*proto.MiB {
						t.Fatalf("%s the reserves are %v, and before the update %v", when, now, before)
					}
				}
				return warnings
			}
			scenario(r)
			if warnings := wantRaised("after the update", r.replica.View()); (warnings > 0) != (len(r.outdated()) > 0) {
				t.Errorf("%d warnings, and out of date are %v", warnings, r.outdated())
			}
			var backup bytes.Buffer
			r.must(r.replica.View().WriteBackup(&backup))
			restored, err := registry.ReadBackup(&backup)
			r.must(err)
			wantRaised("in a backup", restored)

			r.startRemeasure(SubmitRequest{})
			_, err = r.c.Submit(t.Context(), SubmitRequest{Origin: proto.OriginMeasured, Remeasure: true})
			if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Why != NothingOutdated {
				t.Fatalf("one more request: %v", err)
			}
			wantRaised("while the cells run again", r.replica.View())
			r.settle()
			if warnings := wantRaised("in the end", r.replica.View()); warnings > 0 || r.outdated() != nil {
				t.Errorf("in the end there are %d warnings, and out of date are %v", warnings, r.outdated())
			}
		})
	}
}
