package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Present describes the fleet's GPUs as they are now. It never changes, and nil has no GPUs.
type Present struct {
	pools     map[poolKey]*presentPool
	increases registry.Increases
}

// presentPool holds the GPUs of one model and driver.
type presentPool struct {
	// covered are the GPUs that answers hold for, by their agent's torch.
	covered map[string][]gpuKind
	// hosts has the hosts of all GPUs by their agent's torch, and formerTorches the versions that GPUs have left.
	hosts         map[string][]string
	formerTorches map[string]bool
	// byUsable has the hosts of the covered GPUs by their usable memory.
	byUsable map[proto.Bytes][]string
	// warnings name the GPUs on which an answer may be too low.
	warnings []string
}

// gpuKind stands for the GPUs that have the same memory and baseline. host is that of the first.
type gpuKind struct {
	total proto.Bytes
	proto.Baseline
	host string
}

// Describe sums up the inventory. Answers hold for every GPU that is not set aside, online or not.
func Describe(v registry.View) *Present {
	p := &Present{map[poolKey]*presentPool{}, v.Inventory.Increases}
	verdicts, doubted := Judge(v), map[poolKey]map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(verdicts)) {
		m := verdicts[id]
		key, torch, host := poolOf(m.gpu.Origin, m.gpu.Stack), m.gpu.Stack.Torch, cmp.Or(m.gpu.Host, string(id))
		pool := p.pools[key]
		if pool == nil {
			pool = &presentPool{covered: map[string][]gpuKind{}, hosts: map[string][]string{}, formerTorches: map[string]bool{},
				byUsable: map[proto.Bytes][]string{}}
			p.pools[key], doubted[key] = pool, map[string][]string{}
		}
		pool.hosts[torch], pool.formerTorches[m.gpu.From.Torch] = append(pool.hosts[torch], host), true
		isAlike := func(k gpuKind) bool { return k.total == m.gpu.Card.Total && k.Baseline == m.gpu.Baseline }
		if !m.SetAside && !slices.ContainsFunc(pool.covered[torch], isAlike) {
			pool.covered[torch] = append(pool.covered[torch], gpuKind{m.gpu.Card.Total, m.gpu.Baseline, host})
		}
		if !m.SetAside {
			pool.byUsable[m.gpu.Baseline.Usable] = append(pool.byUsable[m.gpu.Baseline.Usable], host)
		}
		if why := m.whyNotCovered(); why != "" {
			doubted[key][why] = append(doubted[key][why], host)
		}
	}
	for key, reasons := range doubted {
		for _, why := range slices.Sorted(maps.Keys(reasons)) {
			p.pools[key].warnings = append(p.pools[key].warnings, WarnOf(reasons[why], why)...)
		}
	}
	return p
}

// whyNotCovered says why answers may be too low on a GPU, or returns "".
func (m *Verdict) whyNotCovered() string {
	var ways []string
	for _, f := range m.findings {
		amount := max(f.Bytes, -f.Bytes).RoundUp(proto.MiB).InMiB()
		switch {
		case f.Reading == proto.ReadingBoundary && !f.certified && f.Bytes > 0:
			ways = append(ways, "a job needed "+amount+" more inside the allocator")
		case f.Reading == proto.ReadingBoundary && !f.certified:
			ways = append(ways, "jobs allocate differently")
		case f.Reading == proto.ReadingContext && f.Bytes > 0 && (m.SetAside || !f.inBaseline):
			ways = append(ways, "the CUDA context is "+amount+" larger")
		case f.Reading == proto.ReadingUsable && f.Bytes < 0 && m.SetAside:
			ways = append(ways, "the usable memory is "+amount+" smaller")
		case f.Reading == proto.ReadingUsable && m.SetAside:
			ways = append(ways, fractionTooLarge)
		case f.Reading == proto.ReadingOccupied:
			ways = append(ways, amount+" more are in use before a job starts")
		}
	}
	switch {
	case len(ways) > 0:
		return "where " + strings.Join(ways, " and ") + "; see fleetctl agents list --all"
	case m.gpu.Stale:
		return "where the CUDA context has not been measured since the agent restarted; let the GPU go idle, or run fleetctl agents check"
	case m.gpu.Online && m.gpu.Baseline.Context == 0:
		return "where the CUDA context has never been measured; let the GPU go idle, or run fleetctl agents check"
	}
	return ""
}

// maxNamed is how many hosts are named for one reason. maxNamesLength keeps each warning short enough for Kubernetes.
const (
	maxNamed       = 256
	maxNamesLength = 120
)

// WarnOf returns warnings that an answer may not hold on some hosts. why continues each sentence.
func WarnOf(hosts []string, why string) (warnings []string) {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	if len(hosts) > maxNamed {
		hosts = append(hosts[:maxNamed], fmt.Sprintf("%d more hosts", len(hosts)-maxNamed))
	}
	var names []string
	for i, host := range hosts {
		names = append(names, fmt.Sprintf("%.64s", host))
		if list := strings.Join(names, ", "); len(list) > maxNamesLength || i == len(hosts)-1 {
			warnings = append(warnings, fmt.Sprintf("this may not hold on the %s of %s, %s", choose(len(names) == 1, "GPU", "GPUs"), list, why))
			names = nil
		}
	}
	return warnings
}

// GPUs are those of one model and driver. The zero value has none.
type GPUs struct {
	pool      *presentPool
	kinds     []gpuKind
	increases registry.Increases
}

// GPUs returns the GPUs of a model and driver. If some of them have the given torch, runs are compared with those
// alone, because the context depends on torch.
func (p *Present) GPUs(origin proto.Origin, model, driver, torch string) GPUs {
	if p == nil {
		return GPUs{}
	}
	g := GPUs{pool: p.pools[poolKey{origin, model, driver}], increases: p.increases}
	if g.pool == nil {
		return g
	}
	for _, installed := range slices.Sorted(maps.Keys(g.pool.covered)) {
		for _, kind := range g.pool.covered[installed] {
			if installed != torch && g.pool.covered[torch] != nil {
				kind.Context = ignored // its memory still counts
			}
			g.kinds = append(g.kinds, kind)
		}
	}
	return g
}

// ignored is the context of a GPU that has another torch. Unlike 0, it does not mean that the context is unknown.
const ignored proto.Bytes = -1

// IsZero reports whether there is nothing to compare results with.
func (g GPUs) IsZero() bool { return len(g.kinds) == 0 && len(g.increases) == 0 }

// Warnings name the GPUs on which any answer may be too low. The caller must not change the list.
func (g GPUs) Warnings() []string { return cmp.Or(g.pool, &presentPool{}).warnings }

const fractionTooLarge = "a cap that is set as a fraction of the card is too large"

// WarnOfFraction names the GPUs on which a cap's fraction of a smaller card would let a job exceed its reserve.
func (g GPUs) WarnOfFraction(limit, card proto.Bytes) []string {
	var hosts []string
	for usable, alike := range cmp.Or(g.pool, &presentPool{}).byUsable {
		if card > 0 && float64(limit)*float64(usable-card)/float64(card) > float64(tolerance) {
			hosts = append(hosts, alike...)
		}
	}
	return WarnOf(hosts, "where "+fractionTooLarge+"; set it in bytes with fleetctl run --cap")
}

// HostsByTorch returns the GPUs' hosts for each version of torch that their agents have. The caller must not change it.
func (g GPUs) HostsByTorch() map[string][]string { return cmp.Or(g.pool, &presentPool{}).hosts }

// HadTorch reports whether one of the GPUs' agents has a version of torch, or had it before its present one.
func (g GPUs) HadTorch(torch string) bool {
	return g.pool != nil && (g.pool.hosts[torch] != nil || g.pool.formerTorches[torch])
}

// Change is how the GPUs differ from the one on which a cell was measured.
type Change struct {
	// Context is how much more the job would hold outside the allocator on the GPU with the largest context.
	// Host names that GPU, if it is known.
	Context proto.Bytes
	Host    string
	// Usable is the memory that a process can use on the smallest GPU, or 0 if the run does not tell.
	Usable proto.Bytes
	// Outdated says that no GPU is like the one that ran the cell any more, so that measuring it again would change answers.
	Outdated bool
}

// Compare is the one place where a result is held against the GPUs as they are now. It only ever makes an answer more
// careful, and ignores differences within the tolerance. A record without a run of its own, or nil, shows no change.
func (g GPUs) Compare(r *registry.Record) (c Change) {
	run := firstMetered(r)
	if run == nil {
		return c
	}
	context, usable := contextOf(r.Cell, run.Meters), run.Card.Total
	if run.Meters.DeviceTotal != nil {
		usable = *run.Meters.DeviceTotal
	}
	c.Usable, c.Outdated = usable, len(g.kinds) > 0
	haveContexts := run.Meters.BaselineContext > 0 && len(g.kinds) > 0
	for _, k := range g.kinds {
		if disagree(k.Context, context) && k.Context-context > c.Context {
			c.Context, c.Host = k.Context-context, k.host
		}
		has := cmp.Or(k.Usable, usable)
		if k.Usable == 0 && disagree(k.total, run.Card.Total) {
			has += k.total - run.Card.Total
		}
		if disagree(has, usable) {
			c.Usable = min(c.Usable, has)
		}
		// Early agents stored NVML's total in place of torch's, which is no sign of a change.
		sameCard := !disagree(k.total, run.Card.Total) && (!disagree(has, usable) || usable == run.Card.Total)
		cannotCompare := context == 0 && k.Context > 0
		sameContext := k.Context != ignored && !cannotCompare && !disagree(k.Context, context)
		if sameCard && sameContext {
			c.Outdated = false
		}
		haveContexts = haveContexts && k.Context != 0
	}
	if len(g.increases) > 0 {
		since := g.increases.For(r.Key.Origin, r.Cell.GPU, r.Cell.Driver, r.Cell.Workload.Name).Since(r.Runs[0].Index)
		if outside := since.Outside(); !haveContexts && outside > c.Context { // release 0.6.0 stored these in place of baselines
			c.Context, c.Host, c.Outdated = outside, "", true
		}
		c.Outdated = c.Outdated || since.Inside(0) > 0
	}
	// Only a sweep's cells can be measured again, and only if a GPU still has the torch that they name.
	c.Outdated = c.Outdated && len(r.Sweeps) > 0 && (r.Cell.Torch == "" || g.HostsByTorch()[r.Cell.Torch] != nil)
	return c
}

// firstMetered returns a record's recording, or else its first run that says which card it had, or nil.
func firstMetered(r *registry.Record) *registry.Run {
	if r == nil {
		return nil
	}
	if run := r.Recording(); run != nil {
		return run
	}
	for i := range r.Runs {
		if r.Runs[i].Card.Total > 0 {
			return &r.Runs[i]
		}
	}
	return nil
}

// contextOf returns the baseline context of the GPU at the time of a run, or 0. Older agents report only the run's own,
// which is the same unless the cell sets a variable such as CUDA_MODULE_LOADING.
func contextOf(cell proto.Cell, m proto.Meters) proto.Bytes {
	if m.BaselineContext == 0 && m.Context != nil && len(cell.ProgramEnv()) == 0 {
		return max(0, *m.Context)
	}
	return max(0, m.BaselineContext)
}
