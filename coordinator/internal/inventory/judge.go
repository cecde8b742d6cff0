package inventory

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Judge compares each GPU with the others of its model, driver and torch.
func Judge(v registry.View) Verdicts {
	verdicts := make(Verdicts, len(v.Inventory.GPUs))
	pools := map[poolKey][]*Verdict{}
	for id, gpu := range v.Inventory.GPUs {
		m := &Verdict{gpu: gpu, readings: gpu.Readings()}
		if m.readings != nil && isOutdated(v, gpu.Origin, m.readings) {
			m.readings = nil
		}
		verdicts[id] = m
		pool := poolOf(gpu.Origin, gpu.Stack)
		pools[pool] = append(pools[pool], m)
	}
	verdicts.markReplaced()
	for _, members := range pools {
		judgePool(v, members)
	}
	return verdicts
}

// judgePool judges the GPUs of one model and driver.
func judgePool(v registry.View, members []*Verdict) {
	compareUsable(members)
	compareOccupied(members)
	for _, alike := range lists.Group(members, func(m *Verdict) string { return m.gpu.Stack.Torch }) {
		compareContexts(alike)
		compareCells(v, alike)
		carryDifferences(alike)
	}
	markOtherTorches(members)
	keepOneWorking(members)
	isChecking := slices.ContainsFunc(members, func(m *Verdict) bool { return m.gpu.Check.IsRunning() })
	normal := lists.Keep(members, func(m *Verdict) bool { return !m.differsFromOthers() })
	normalOnesAreOffline := len(normal) > 0 && !slices.ContainsFunc(normal, (*Verdict).isOnline)
	for _, m := range members {
		m.poolIsChecking = isChecking
		m.normalOnesAreOffline = normalOnesAreOffline
		m.conclude()
	}
}

// compareUsable compares the memory that is there for jobs: NVML's total, and torch's, which leaves out the firmware's
// part. The votes are negative, since a poll takes the lower value for the better one.
func compareUsable(members []*Verdict) {
	totals := poll{within: tolerance}
	usables := poll{within: tolerance}
	for _, m := range members {
		if m.gpu.Card.Total > 0 {
			totals.vote(-m.gpu.Card.Total, m.gpu)
		}
		if m.gpu.Baseline.Usable > 0 {
			usables.vote(-m.gpu.Baseline.Usable, m.gpu)
		}
	}
	totals.count()
	usables.count()
	mostHaveUsable := len(usables.all) > len(members)/2
	for _, m := range members {
		total := m.gpu.Card.Total
		usable := m.gpu.Baseline.Usable
		switch {
		case m.staysNormal():
		case total > 0 && totals.differs(-total):
			m.add(proto.ReadingUsable, total+totals.normal, finding{outvoted: totals.outvotes(-total, m.gpu)})
		case usable > 0 && mostHaveUsable && usables.differs(-usable):
			m.add(proto.ReadingUsable, usable+usables.normal, finding{outvoted: usables.outvotes(-usable, m.gpu)})
		}
	}
}

// compareOccupied finds the GPUs on which more memory is in use before a job starts than on the others.
func compareOccupied(members []*Verdict) {
	occupied := poll{within: tolerance}
	for _, m := range members {
		if amount, known := occupiedOf(m.gpu); known {
			occupied.vote(amount, m.gpu)
		}
	}
	occupied.count()
	for _, m := range members {
		amount, known := occupiedOf(m.gpu)
		if known && amount > occupied.normal && occupied.differs(amount) {
			m.add(proto.ReadingOccupied, amount-occupied.normal, finding{outvoted: occupied.outvotes(amount, m.gpu)})
		}
	}
}

// occupiedOf returns the least that was in use before any run of a GPU's last check, so that a passing process does not
// count. An incomplete check counts too, since a full card is often the reason.
func occupiedOf(gpu *registry.GPU) (least proto.Bytes, known bool) {
	for _, check := range []*registry.GPUCheck{gpu.Check, gpu.Previous} {
		if !gpu.IsCurrent(check) || check.IsRunning() {
			continue
		}
		var amounts []proto.Bytes
		for _, run := range check.Runs {
			if started := run.Allocated > 0 || run.Occupied > 0; started {
				amounts = append(amounts, run.Occupied)
			}
		}
		if len(amounts) > 0 {
			return slices.Min(amounts), true
		}
	}
	return 0, false
}

// compareContexts compares the baseline contexts of GPUs with one torch. A smaller one sets no GPU aside, because
// answers raise its results to the others' context.
func compareContexts(members []*Verdict) {
	members = lists.Keep(members, (*Verdict).hasContextToCompare)
	contexts := poll{within: tolerance}
	for _, m := range members {
		contexts.vote(m.gpu.Baseline.Context, m.gpu)
	}
	contexts.count()
	for _, m := range members {
		own := m.gpu.Baseline.Context
		if !contexts.differs(own) || m.staysNormal() {
			continue
		}
		outvoted := own > contexts.normal && contexts.outvotes(own, m.gpu)
		m.add(proto.ReadingContext, own-contexts.normal, finding{inBaseline: true, outvoted: outvoted})
	}
}

// hasContextToCompare reports whether a GPU has a baseline context that can vote. One that was measured under an
// earlier driver or torch counts only if the GPU differed then.
func (m *Verdict) hasContextToCompare() bool {
	if m.gpu.Baseline.Context == 0 {
		return false
	}
	return !m.gpu.Inherited || m.gpu.Differed.Reading != ""
}

// carryDifferences keeps the verdicts of GPUs that differed under their last driver or torch, until a GPU that did not
// has the new one too.
func carryDifferences(members []*Verdict) {
	if slices.ContainsFunc(members, func(m *Verdict) bool { return m.gpu.Differed.Reading == "" }) {
		return
	}
	for _, m := range members {
		if d := m.gpu.Differed; !m.has(d.Reading) {
			m.add(d.Reading, d.Bytes, finding{carried: true, inBaseline: m.gpu.Baseline.Context > 0})
		}
	}
}

// keepOneWorking sets no online GPU aside if that would hit them all, as when each is odd in its own way.
// Answers then cover them all, and sweeps go on.
func keepOneWorking(members []*Verdict) {
	online := lists.Keep(members, (*Verdict).isOnline)
	if slices.ContainsFunc(online, func(m *Verdict) bool { return !m.misleads() }) {
		return
	}
	for _, m := range online {
		for i := range m.findings {
			m.findings[i].outvoted = false
		}
	}
}

func (m *Verdict) isOnline() bool { return m.gpu.Online }

// markOtherTorches marks the GPUs that do not have the usual torch. They leave the cells that name no torch to the
// others, because a cell whose runs had different versions is right for neither.
func markOtherTorches(members []*Verdict) {
	usual := findUsualTorch(members)
	for _, m := range members {
		if torch := m.gpu.Stack.Torch; torch != usual && torch != "" {
			m.usualTorch = usual
		}
	}
}

// findUsualTorch returns the version of most GPUs. As in a poll, two online GPUs that agree outweigh any offline ones.
func findUsualTorch(members []*Verdict) string {
	all := countTorches(members)
	online := countTorches(lists.Keep(members, (*Verdict).isOnline))
	usual := commonest(all)
	rival := commonest(online)
	if online[rival] >= 2 && online[rival] > online[usual] {
		return rival
	}
	return usual
}

func countTorches(members []*Verdict) map[string]int {
	counts := map[string]int{}
	for _, m := range members {
		if torch := m.gpu.Stack.Torch; torch != "" {
			counts[torch]++
		}
	}
	return counts
}

// commonest returns the key with the highest count, and the lowest such key.
func commonest(counts map[string]int) (best string) {
	for key, count := range counts {
		if cmp.Or(cmp.Compare(count, counts[best]), cmp.Compare(best, key)) > 0 {
			best = key
		}
	}
	return best
}
