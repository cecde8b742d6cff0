package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// tolerance is by how much two readings may differ and still agree. On one H200, a process's memory outside the
// allocator varies by up to 10 MiB with the other processes on the card. It is also a rollout's default margin.
const tolerance = 16 * proto.MiB

// poll finds the normal value of one reading among several GPUs. Lower values are better for jobs.
type poll struct {
	values []proto.Bytes
	// within is by how much values may differ and still agree.
	within proto.Bytes
	normal proto.Bytes
	// agreeing is how many values agree with the normal one.
	agreeing int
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

// outvotes reports whether more values agree with the normal one than with this one.
func (p *poll) outvotes(value proto.Bytes) bool { return p.agreeing > p.countNear(value) }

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
