package measure

import (
	"cmp"
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// HasCap reports whether the first need's cap may be recommended. That of a job that
// failed covers only its start.
func (m *Measurement) HasCap() bool {
	return m.Needs[0].Quota != nil && (m.Outcome == Passed || m.Outcome == Failed && m.Stopped())
}

func (m *Measurement) groupByGPU() map[string][]Need {
	groups := map[string][]Need{}
	for _, n := range m.Needs {
		gpu := cmp.Or(n.UUID, strconv.Itoa(n.Device))
		groups[gpu] = append(groups[gpu], n)
	}
	return groups
}

// CountGPUs returns how many GPUs the job used.
func (m *Measurement) CountGPUs() int { return len(m.groupByGPU()) }

// Reserve returns what the job's processes together take of its fullest GPU. Where the
// memory outside the allocator is not known, it is left out and known is false.
func (m *Measurement) Reserve() (reserve proto.Bytes, known bool) {
	known = true
	for _, needs := range m.groupByGPU() {
		var sum proto.Bytes
		for _, n := range needs {
			sum, known = sum+max(n.Card, n.AllocatorCap), known && n.Card > 0
		}
		reserve = max(reserve, sum)
	}
	return reserve, known
}
