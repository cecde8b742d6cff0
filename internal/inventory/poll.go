package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const tolerance = registry.Tolerance

// poll finds the normal value of one reading among several GPUs. Lower values are better for jobs.
//
// Only online GPUs can outvote one. The offline ones keep their standing, and those that were normal say what is
// normal until at least two online GPUs agree on something else.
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
	// It loses a tie if it differed under its last driver, or if the majority that set it aside is only offline.
	majorityIsOffline := p.countNear(p.counted, p.normal) > p.countNear(p.counted, value)
	staysSetAside := gpu.Standing == registry.StandingSetAside && majorityIsOffline
	return staysSetAside || gpu.Differed.Reading != ""
}

func (p *poll) outvotesOffline(value proto.Bytes, gpu *registry.GPU) bool {
	against := p.countNear(p.counted, p.normal)
	with := p.countNear(p.counted, value)
	switch gpu.Standing {
	case registry.StandingNormal, registry.StandingDiffers:
		return false
	case registry.StandingSetAside:
		with++ // its own vote is not among the counted ones
	default:
		// It left before standings were stored. If nobody is online, all votes decide, as they did then.
		if len(p.online) > 0 {
			against = p.countNear(p.online, p.normal)
		}
	}
	losesTie := gpu.Differed.Reading != ""
	return against > with || (against == with && losesTie)
}
