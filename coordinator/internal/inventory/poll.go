package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const tolerance = registry.Tolerance

// poll finds the normal value of one reading among several GPUs. Lower values are better for jobs.
//
// It takes online GPUs to outvote one. The offline ones keep their standing, and those that were normal say what is
// normal until at least two online GPUs agree on something else. For example, let one of three GPUs get a larger
// context, so that the other two set it aside. It stays so if one of them goes offline, or all three do. While it alone
// is online, nobody outvotes it: it still differs, but it runs cells and answers cover it.
type poll struct {
	// within is by how much values may differ and still agree.
	within proto.Bytes
	// These hold the values of all GPUs, and of the online ones.
	all, online []proto.Bytes
	// counted lacks the offline GPUs that differed when they left.
	counted []proto.Bytes
	// challengers are the online GPUs that were not known to differ, so that theirs may be a new normal.
	challengers []proto.Bytes
	// normal is set by count.
	normal proto.Bytes
}

// vote adds a value. The GPU is nil if the fleet has forgotten it.
func (p *poll) vote(value proto.Bytes, gpu *registry.GPU) {
	online := gpu != nil && gpu.Online
	differed := gpu != nil && hasDiffered(gpu)
	p.all = append(p.all, value)
	if online || !differed {
		p.counted = append(p.counted, value)
	}
	if online {
		p.online = append(p.online, value)
	}
	if online && !differed {
		p.challengers = append(p.challengers, value)
	}
}

func hasDiffered(gpu *registry.GPU) bool {
	return gpu.Standing == registry.StandingDiffers || gpu.Standing == registry.StandingSetAside
}

// count finds the normal value, once all have voted.
func (p *poll) count() {
	for _, values := range [][]proto.Bytes{p.all, p.online, p.counted, p.challengers} {
		slices.Sort(values)
	}
	if len(p.counted) == 0 {
		p.normal = p.findCommonest(p.all)
		return
	}
	p.normal = p.findCommonest(p.counted)
	rival := p.findCommonest(p.online)
	votes := p.countNear(p.online, rival)
	isOnlineMajority := votes >= 2 && votes > p.countNear(p.online, p.normal)
	if isOnlineMajority && p.countNear(p.challengers, rival) > 0 {
		p.normal = rival
	}
}

// findCommonest returns the median of the largest set of sorted values that agree, and of several such sets the lowest.
func (p *poll) findCommonest(values []proto.Bytes) (commonest proto.Bytes) {
	var first, most int
	for last, value := range values {
		for value-values[first] > p.within {
			first++
		}
		if agreeing := last - first + 1; agreeing > most {
			most = agreeing
			commonest = values[first+(agreeing-1)/2]
		}
	}
	return commonest
}

// countNear returns how many of some sorted values agree with one.
func (p *poll) countNear(values []proto.Bytes, value proto.Bytes) int {
	first, _ := slices.BinarySearch(values, value-p.within)
	end, _ := slices.BinarySearch(values, value+p.within+1)
	return end - first
}

// isConfirmed reports whether more than one GPU has the normal value.
func (p *poll) isConfirmed() bool { return p.countNear(p.all, p.normal) > 1 }

// differs reports whether a value disagrees with the normal one.
func (p *poll) differs(value proto.Bytes) bool {
	return max(value-p.normal, p.normal-value) > p.within
}

// outvotes reports whether a GPU whose value differs is to be set aside.
func (p *poll) outvotes(value proto.Bytes, gpu *registry.GPU) bool {
	if gpu.Online {
		return p.outvotesOnline(value, gpu)
	}
	return p.outvotesOffline(value, gpu)
}

func (p *poll) outvotesOnline(value proto.Bytes, gpu *registry.GPU) bool {
	lead := p.countNear(p.online, p.normal) - p.countNear(p.online, value)
	if lead != 0 {
		return lead > 0
	}
	if gpu.Differed.Reading != "" { // one that differed under its last driver loses a tie
		return true
	}
	// Offline GPUs take no verdict away. They only break a tie against a GPU that is set aside already, or is new.
	mayLoseTie := gpu.Standing == registry.StandingSetAside || gpu.Standing == ""
	return mayLoseTie && p.countNear(p.counted, p.normal) > p.countNear(p.counted, value)
}

func (p *poll) outvotesOffline(value proto.Bytes, gpu *registry.GPU) bool {
	with := p.countNear(p.counted, value)
	if hasDiffered(gpu) {
		with++ // its own vote is not among the counted ones
	}
	var against int
	switch gpu.Standing {
	case registry.StandingNormal:
		return false
	case registry.StandingDiffers, registry.StandingChanged:
		against = p.countNear(p.online, p.normal)
	default: // it is set aside already, or left before standings were stored, when all votes counted
		against = p.countNear(p.counted, p.normal)
	}
	losesTie := gpu.Differed.Reading != ""
	return against > with || (against == with && losesTie)
}
