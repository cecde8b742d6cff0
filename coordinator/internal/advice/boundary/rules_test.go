package boundary_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// These rules are in docs/reference/answers.md, under "Evidence" and "Sizes that do not fit the card".

// find returns the basis and the boundary in MiB of a length, or the code of its refusal.
func find(t *testing.T, fleet advicetest.Fleet, kind proto.QuotaKind, length int) string {
	f, err := boundary.Find(fleet.Ask(t, kind, length, 1))
	var refusal *answer.Refusal
	if errors.As(err, &refusal) {
		return string(refusal.Code)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %d", f.Basis, f.Boundary/proto.MiB)
}

func TestASizeGetsItsBestEvidence(t *testing.T) {
	// The formula gives 12 MiB for each token, and the cells need 10.
	formula := proto.Coefficients{
		Group:     viewtest.Group(),
		Origin:    viewtest.Origin,
		QuotaKind: proto.QuotaAllocator,
		Target:    proto.TargetCap,
		Domain:    proto.Domain{SeqLen: proto.Range{50, 500}, Batch: proto.Range{1, 1}},
		Terms:     []proto.Term{{Name: "BL", Value: float64(viewtest.MiB(12))}},
	}
	fleet := advicetest.Swept(viewtest.Measured(100, 1000), viewtest.Predicted(200, 2000), viewtest.Measured(400, 4000))
	fleet.Formulas = []proto.Coefficients{formula}
	for _, row := range []struct {
		name   string
		kind   proto.QuotaKind
		length int
		want   string
	}{
		{"test runs", proto.QuotaAllocator, 100, "boundary 1000"},
		{"a prediction", proto.QuotaAllocator, 200, "prediction 2000"},
		{"a cap, and the 700 MiB outside the allocator", proto.QuotaProcess, 100, "translated 1700"},
		{"the cells around it", proto.QuotaAllocator, 300, "neighbour 3000"},
		{"a larger cell", proto.QuotaAllocator, 50, "neighbour 1000"},
		{"only the formula", proto.QuotaAllocator, 500, "coefficients 6000"},
		{"nothing", proto.QuotaAllocator, 501, "not_covered"},
	} {
		if got := find(t, fleet, row.kind, row.length); got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}

// Without a memory model, nothing has foreseen the failure.
func TestASurprisingMisfitRefusesTheSizesOnBothSides(t *testing.T) {
	fleet := advicetest.Swept(
		viewtest.Measured(256, 2560),
		viewtest.Measured(512, 5120),
		viewtest.Misfit(768),
		viewtest.Measured(1024, 10240),
	)
	for length, want := range map[int]string{
		384:  "neighbour 3840",
		512:  "boundary 5120",
		600:  "nothing_fits",
		768:  "nothing_fits",
		900:  "nothing_fits",
		1024: "boundary 10240",
	} {
		if got := find(t, fleet, proto.QuotaAllocator, length); got != want {
			t.Errorf("length %d: %s, want %s", length, got, want)
		}
	}
}

func TestARefusedTestRunDoesNotConfirmAPredictionFromAnotherTorch(t *testing.T) {
	const newTorch = "2.12.0"
	refused := viewtest.Run{Cap: 1198, Tensors: 1100, IsOutOfMemory: true}
	unfinished := viewtest.Cell{Length: 150, Torch: newTorch, Modelled: 1200, Runs: []viewtest.Run{refused}}
	unfinished.NamesNoTorch = true
	long := viewtest.Measured(200, 2000)
	long.Torch = newTorch
	for torch, want := range map[string]string{newTorch: "prediction 1200", viewtest.Torch: "neighbour 2000"} {
		short := viewtest.Measured(100, 1000)
		short.Torch = torch
		if got := find(t, advicetest.Swept(short, long, unfinished), proto.QuotaAllocator, 150); got != want {
			t.Errorf("with a recording under torch %s: %s, want %s", torch, got, want)
		}
	}
}
