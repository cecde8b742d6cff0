package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const tolerance = registry.Tolerance

// poll finds the normal value of one reading among several GPUs. Lower values are better for jobs.
type poll struct {
	// values has every vote, and online those of the GPUs that are online.
	values, online []proto.Bytes
	// within is by how much values may differ and still agree.
	within proto.Bytes
	normal proto.Bytes
	// agreeing is how many values agree with the normal one.
	agreeing int
	// offlineOnly says that GPUs are online, and that none of them has the normal value.
	offlineOnly bool
}

// vote adds a value. The voter is nil for the run that certified a cell.
func (p *poll) vote(value proto.Bytes, voter *Verdict) {
	p.values = append(p.values, value)
	if voter != nil && voter.gpu.Online {
		p.online = append(p.online, value)
	}
}

// count finds the normal value: the median of the largest set of values that agree, and of several such sets the lowest.
func (p *poll) count() {
	slices.Sort(p.values)
	first, most := 0, 0
	for last, value := range p.values {
		for value-p.values[first] > p.within {
			first++
		}
		if n := last - first + 1; n > most {
			most, p.normal = n, p.values[first+(n-1)/2]
		}
	}
	p.agreeing = p.countNear(p.normal)
	p.offlineOnly = len(p.online) > 0 && !slices.ContainsFunc(p.online, func(value proto.Bytes) bool { return !p.differs(value) })
}

func (p *poll) countNear(value proto.Bytes) int {
	first, _ := slices.BinarySearch(p.values, value-p.within)
	end, _ := slices.BinarySearch(p.values, value+p.within+1)
	return end - first
}

// differs reports whether a value disagrees with the normal one.
func (p *poll) differs(value proto.Bytes) bool {
	return max(value-p.normal, p.normal-value) > p.within
}

// outvotes reports whether more values agree with the normal one than with a GPU's. Offline GPUs never outvote all
// online ones, and a GPU that differed under its last driver loses a tie.
func (p *poll) outvotes(value proto.Bytes, voter *Verdict) bool {
	lead := p.agreeing - p.countNear(value)
	return !p.offlineOnly && (lead > 0 || lead == 0 && voter.gpu.Differed.Reading != "")
}

// commonest returns the key with the highest count, and the lowest such key.
func commonest(counts map[string]int) (best string) {
	most := 0
	for key, n := range counts {
		if n > most || n == most && key < best {
			best, most = key, n
		}
	}
	return best
}
