package inventory

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Any GPU that runs a job whose tensors vary would seem to differ. So a check takes such a job last, and allows for its
// noise.

// noiseFactor allows for the next run differing by more than those that have been seen.
const noiseFactor = 2

// findNoise returns the most by which each workload's tensors have varied, if that is more than the tolerance.
func findNoise(v registry.View) map[string]proto.Bytes {
	noise := map[string]proto.Bytes{}
	for _, record := range v.Records.All() {
		name := record.Cell.Workload.Name
		if spread := findSpread(record); spread > tolerance {
			noise[name] = max(noise[name], spread)
		}
	}
	return noise
}

// findSpread returns the most by which two runs of a measurement have differed, if both passed on the same GPU.
func findSpread(r *registry.Record) (most proto.Bytes) {
	hasPassedWhole := func(run *registry.Run) bool {
		hasCaught := run.Meters.NumOOMs != nil && *run.Meters.NumOOMs > 0
		return run.Outcome.Verdict() == proto.VerdictPass && !hasCaught && run.Meters.PeakAllocated != nil
	}
	for i := range r.Runs {
		for k := range i {
			a := &r.Runs[i]
			b := &r.Runs[k]
			isAlike := a.Agent == b.Agent && a.Stack == b.Stack
			if isAlike && hasPassedWhole(a) && hasPassedWhole(b) {
				most = max(most, abs(*a.Meters.PeakAllocated-*b.Meters.PeakAllocated))
			}
		}
	}
	return most
}

// allowForNoise gives a reading the certifying run's boundary, if the job's noise explains the difference. The reading
// keeps its tensors, since the other GPUs may lie close to those and still beyond the noise of that run.
func (r *reading) allowForNoise(noise proto.Bytes, certified reading) {
	if r.allocated > 0 && isWithinNoise(r.allocated, certified.allocated, noise) {
		r.shift = 0
	}
}

// isWithinNoise reports whether a job's noise explains the difference between two peaks of its tensors.
func isWithinNoise(a, b, noise proto.Bytes) bool {
	return noise > 0 && abs(a-b) <= toleranceWith(noise)
}

// toleranceWith returns by how much two peaks of a job's tensors may differ and still agree.
func toleranceWith(noise proto.Bytes) proto.Bytes { return tolerance + noiseFactor*noise }
