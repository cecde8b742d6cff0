package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweptFleet has one more cell besides the lengths 32 and 512 and a check run at 400. Its formula gives a cap of
// 400 MiB plus 2 MiB for each token, which is more than any of these needed.
func sweptFleet(more *registry.Record) quota.Adviser {
	a := fleetOf(more,
		cell(32, 1, recorded(700), certified(340)),
		cell(400, 1, recorded(700), certified(700), checked(1, 1200)),
		cell(512, 1, recorded(700), certified(800)))
	return withFormulas(a, 1, linear("cap", 400, 2, func(c *proto.Coefficients) { c.Domain.Batch[1] = 1 }))
}

// The stored formulas know nothing of a cell that came after their fit.
func TestTheLargestLengthEndsBeforeACellOfAnyDriver(t *testing.T) {
	drivers := []string{"580.1", "590.1"}
	for _, needy := range drivers {
		all := records{cell(100, 1, underDriver(needy), certified(3000), checked(1, 9000))}
		for _, version := range drivers {
			all = append(all, cell(20, 2, underDriver(version), recorded(700)))
		}
		a := fleetOf(all...)
		for _, version := range drivers {
			withFormulas(a, 1, linear("cap", 400, 2, func(c *proto.Coefficients) { c.Group.Driver = version }))
		}
		l, err := a.FindLargest(job(0, 1, driver(answer.AllDrivers)).Question, 2000*mib)
		if err != nil || l.Value != 99 {
			t.Errorf("length 100 does not fit under %s, but the longest is %d (%v)", needy, l.Value, err)
		}
	}
}

func TestTheLargestLengthIsTrustedOnlyIfEachShorterOneIs(t *testing.T) {
	bisected := settled(proto.CellBisected, 450)
	for name, c := range map[string]struct {
		member    *registry.Record
		isTrusted bool
	}{
		"certified":                 {cell(100, 1, recorded(700), certified(450)), true},
		"bisected, with a trace":    {cell(100, 1, recorded(700), traced(100), bisected), true},
		"bisected, without a trace": {cell(100, 1, recorded(700), bisected), false},
	} {
		l, err := sweptFleet(c.member).FindLargest(job(0, 1).Question, 9000*mib)
		if err != nil || l.Value != 512 || l.At.Trusted != c.isTrusted {
			t.Errorf("%s: length %d has the reasons %v (%v)", name, l.Value, l.At.Reasons, err)
		}
	}
}

func TestTheLargestLengthCoversItsMembersForAnyQuestion(t *testing.T) {
	a := sweptFleet(cell(100, 1, recorded(760), certified(560)))
	onOtherCard := func(j *answer.Job) {
		j.CardName = "NVIDIA H100"
		j.CardMemory = 80000 * mib
	}
	for name, edit := range map[string]jobEdit{
		"a process":      process,
		"no margin":      margin(0),
		"a large margin": margin(600),
		"another card":   onOtherCard,
	} {
		for limit := 1000 * mib; limit <= 2000*mib; limit += 500 * mib {
			l, err := a.FindLargest(job(0, 1, edit).Question, limit)
			if err != nil && !answer.IsRefusal(err, answer.NothingFits) {
				t.Fatal(err)
			}
			for length := 32; length <= l.Value; length++ {
				own, err := a.Answer(job(length, 1, edit))
				if err != nil || own.Quota > l.At.Quota || l.At.Quota > limit {
					t.Fatalf("%s: length %d gets %s of %s, but length %d alone %s (%v)",
						name, l.Value, l.At.Quota, limit, length, own.Quota, err)
				}
			}
		}
	}
}

func TestMillionsOfMembersWithoutAFormulaAreNotTrusted(t *testing.T) {
	const longest = proto.MaxSeqLen
	a := fleetOf(
		cell(32, 1, recorded(700), certified(340)),
		cell(longest-1000, 1, recorded(700), certified(700), checked(1, 1200)),
		cell(longest, 1, recorded(700), certified(800)))
	l, err := a.FindLargest(job(0, 1).Question, 9000*mib)
	if err != nil || l.Value != longest || !l.At.WarningList().Has(warning.Untested) {
		t.Errorf("length %d has the reasons %v (%v)", l.Value, l.At.Reasons, err)
	}
	withFormulas(a, 1, linear("cap", 2000, 0, func(c *proto.Coefficients) {
		c.Domain = proto.Domain{SeqLen: proto.Range{32, longest}, Batch: proto.Range{1, 1}}
	}))
	a.Index = &quota.Index{}
	l, err = a.FindLargest(job(0, 1).Question, 9000*mib)
	if err != nil || l.Value != longest || !l.At.Trusted {
		t.Errorf("with a formula, length %d has the reasons %v (%v)", l.Value, l.At.Reasons, err)
	}
}
