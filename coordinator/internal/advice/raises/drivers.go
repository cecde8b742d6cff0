package raises

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// standIn adapts an answer to the part's driver, if it comes from another.
func standIn(in Input, f boundary.Finding) boundary.Finding {
	driver := in.Part.Driver
	quota := answer.DriverQuota{Driver: driver.Version, KeptBy: driver.KeptBy}
	if driver.Version != in.Group.Driver {
		there := in.Fleet().OnDriver(in.Knowledge, driver.Version)
		cells := listCellsBehind(in, f)
		more := FindLargerContext(in.Situation, there, cmp.Or(f.Torch, in.Summary.Torch()), cells)
		f = add(f, 0, more, "the larger CUDA context under driver "+driver.Version)
		if f.CardTotal == in.CardTotal() {
			f.CardTotal = there.CardTotal()
		}
		quota.CarriedFrom = in.Group.Driver
		quota.Change = more
		quota.Unmeasured = !in.Part.HasResultsUnderDriver()
		f.Covers = nil
		if !quota.Unmeasured {
			claim := describe(in, there, f)
			claim.Driver = driver.Version
			f.Covers = []cover.Part{there.Cover(claim, cells)}
		}
	}
	quota.Quota = f.Quota
	quota.Reserve = f.Reserve
	f.Drivers = []answer.DriverQuota{quota}
	return f
}

// FindLargerContext returns how much more a job holds outside the allocator on the GPUs of another driver.
// cells are those that show the job's context. A saving counts as no change.
func FindLargerContext(from, there parts.Situation, torch string, cells []*facts.Fact) proto.Bytes {
	onGPUsThere := FindGPUChange(there.GPUs.ForTorch(torch), there.Describe(torch), cells, from.Kind)
	onOwnGPUs := FindGPUChange(from.GPUs, from.Describe(torch), cells, from.Kind)
	return max(0, onGPUsThere.Outside-onOwnGPUs.Outside).RoundUp(proto.DefaultStep)
}
