//go:build nightly && long

package fleetsim

import (
	"testing"
)

// TestShrink: a planted bug's history gets smaller and still shows it.
func TestShrink(t *testing.T) {
	cfg := Config{Seed: 1, Faults: Faults(), mutation: doubleCount}
	h, err := Run(t.Context(), cfg)
	for ; err == nil && h.Violation == nil; h, err = Run(t.Context(), cfg) {
		cfg.Seed++
	}
	if err != nil {
		t.Fatal(err)
	}
	small, err := Shrink(t.Context(), cfg, h.Violation.Kind)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Run(t.Context(), small)
	if err != nil || again.Violation == nil || again.Violation.Kind != h.Violation.Kind {
		t.Fatalf("the smaller one shows %v, %v", again.Violation, err)
	}
	if len(small.Faults) > len(Faults())/2 {
		t.Errorf("%d faults are left: %s", len(small.Faults), small.Command())
	}
	t.Logf("%s\n%s", small.Command(), again.Violation)
}
