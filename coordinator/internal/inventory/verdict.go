package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Verdicts has the verdict of every GPU in the inventory.
type Verdicts map[proto.AgentID]*Verdict

// Verdict is a GPU's verdict, and what the fleet does about it.
type Verdict struct {
	proto.GPUCheck
	gpu *registry.GPU
	// readings is the check that the verdict rests on, or nil.
	readings *registry.GPUCheck
	findings []finding
	// grown are the cells in which it needs more inside the allocator than the certifying runs did, if it agrees with
	// the other GPUs.
	grown []finding
	// normal are the comparisons in which it did not stand out.
	normal []agreement
	// peers is how many other GPUs ran one of its cells.
	peers int
	// poolIsChecking says that a GPU of its model and driver is being checked, so that no increase is stored yet.
	poolIsChecking bool
	// normalOnesAreOffline says that its model and driver have normal GPUs, and that none of them is online.
	normalOnesAreOffline bool
	// usualTorch is the torch of most GPUs, if this one has another.
	usualTorch string
}

// comparison says what a GPU was compared with.
type comparison struct {
	// workload is that of the cell that it ran, if any.
	workload string
	// certified says that it was compared with the run that certified the cell, and not with other GPUs.
	certified bool
}

// agreement is a reading that was normal in a comparison.
type agreement struct {
	reading proto.GPUReading
	comparison
}

// finding is one way in which a GPU differs.
type finding struct {
	proto.GPUDifference
	comparison
	// outvoted says that a majority contradicts it.
	outvoted bool
	// weak says that a job which varies from run to run could cause it.
	weak bool
	// torch is what this GPU ran, and normalTorch what the others did.
	torch, normalTorch string
	// than is the certifying run, if it was compared with that.
	than *reading
	// inBaseline says that the GPU's baseline shows it, so that answers allow for it unless the GPU is set aside.
	inBaseline bool
	// carried says that it was found under the GPU's previous driver or torch, and that nothing has tested it since.
	carried bool
	// onlyGrowth says that it counts as growth of the job, and is not held against the GPU.
	onlyGrowth bool
}

// isOfTorch reports whether another version of torch explains the finding, as when a command has its own Python.
func (f finding) isOfTorch() bool {
	return f.torch != f.normalTorch && f.torch != "" && f.normalTorch != ""
}

// outweighs reports whether a finding says more than another of the same reading. One that sets the GPU aside comes
// first, then one that answers do not allow for, then one against other GPUs, and then the larger.
func (f finding) outweighs(other finding) bool {
	switch {
	case f.outvoted != other.outvoted:
		return f.outvoted
	case f.inBaseline != other.inBaseline:
		return !f.inBaseline
	case f.certified != other.certified:
		return !f.certified
	}
	return abs(f.Bytes) > abs(other.Bytes)
}

func abs(amount proto.Bytes) proto.Bytes { return max(amount, -amount) }

func (m *Verdict) add(reading proto.GPUReading, amount proto.Bytes, f finding) {
	f.GPUDifference = proto.GPUDifference{Reading: reading, Bytes: amount}
	m.findings = append(m.findings, f)
}

func (m *Verdict) agree(reading proto.GPUReading, c comparison) {
	m.normal = append(m.normal, agreement{reading, c})
}

func (m *Verdict) has(r proto.GPUReading) bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return f.Reading == r })
}

// dropUnconfirmed drops the weak findings that one cell of a workload showed and another did not.
func (m *Verdict) dropUnconfirmed() {
	m.findings = slices.DeleteFunc(m.findings, func(f finding) bool {
		return f.weak && slices.Contains(m.normal, agreement{f.Reading, f.comparison})
	})
}

// noteGrowth keeps the findings that show a change on all GPUs, and drops those that are no fault of this one.
func (m *Verdict) noteGrowth() {
	runsDiffer := slices.ContainsFunc(m.findings, func(f finding) bool {
		return !f.certified && !f.inBaseline && f.Reading != proto.ReadingOccupied
	})
	for _, f := range m.findings {
		if !runsDiffer && f.Reading == proto.ReadingBoundary {
			m.grown = append(m.grown, f)
		}
	}
	m.findings = slices.DeleteFunc(m.findings, func(f finding) bool { return f.onlyGrowth })
}

// keepStrongest keeps one finding for each reading.
func (m *Verdict) keepStrongest() {
	var kept []finding
	for _, f := range m.findings {
		at := slices.IndexFunc(kept, func(other finding) bool { return other.Reading == f.Reading })
		if at < 0 {
			kept = append(kept, f)
		} else if f.outweighs(kept[at]) {
			kept[at] = f
		}
	}
	m.findings = kept
}
