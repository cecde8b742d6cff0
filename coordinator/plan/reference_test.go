package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// reference is what a Planner must say: the plan by a walk over all records, with
// nothing kept.
func reference(v registry.View) (a Actions) {
	var cells []*memo
	families := make(map[registry.FamilyKey]*wholeFamily)
	familyOf := func(origin proto.Origin, c proto.Cell) *wholeFamily {
		key, also := familyKeysOf(origin, c)
		if families[key] == nil {
			families[key] = &wholeFamily{key: key, also: also, program: v.Programs[key]}
		}
		return families[key]
	}
	for _, rec := range v.Records.All() {
		m := &memo{key: rec.Key, record: rec, traits: traitsOf(rec), settings: proto.EnvString(rec.Cell.AllocatorEnv())}
		own := familyOf(rec.Key.Origin, rec.Cell)
		cells = append(cells, m)
		own.members = append(own.members, m)
		if m.traits.trace.Digest != "" {
			named := rec.Cell
			named.CUDA = m.traits.cuda
			named.Torch = m.traits.torch
			host := familyOf(rec.Key.Origin, named)
			host.guests = append(host.guests, m)
			host.guestsFrom = own
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(families), registry.FamilyKey.Compare) {
		if families[key].arrange(); families[key].build != nil {
			a.Build = append(a.Build, *families[key].build)
		}
	}
	slices.SortFunc(cells, byKey)
	var now Agenda
	for _, m := range cells {
		m.place.sampled = samples{}.includes(v.Sweeps, m.record)
		s := decide(m.record, m.place)
		if now.add(m.record, s, v.AppliedIndex); s.replay != nil {
			a.Predict = append(a.Predict, *s.replay)
		}
	}
	a.Issue, a.Settle, a.Fit = append(withEndsFirst(v, now.Issue), allRepeats(v)...), now.Settle, allFits(v)
	return a
}

// withEndsFirst compares each recording of a user's job with all others of its group.
func withEndsFirst(v registry.View, requests []registry.IssueRequest) []registry.IssueRequest {
	mayBeEnd := func(r registry.IssueRequest) bool {
		rec := v.Records.Get(r.Key)
		return r.Kind == proto.TaskRecord && rec.Cell.Workload.IsUsersOwn() && !rec.IsCheck() && rec.Recheck == nil
	}
	isEnd := func(r registry.IssueRequest, sign int) bool {
		return mayBeEnd(r) && !slices.ContainsFunc(requests, func(other registry.IssueRequest) bool {
			a, b := v.Records.Get(r.Key), v.Records.Get(other.Key)
			longer, larger := sign*(b.Cell.SeqLen-a.Cell.SeqLen), sign*(b.Cell.Batch-a.Cell.Batch)
			isBeyond := min(longer, larger) >= 0 && (longer+larger > 0 || other.Key.Compare(r.Key) < 0)
			return isBeyond && mayBeEnd(other) && registry.AwaitedGroupOf(a) == registry.AwaitedGroupOf(b)
		})
	}
	var smallest, largest, others []registry.IssueRequest
	for _, r := range requests {
		switch {
		case isEnd(r, -1):
			smallest = append(smallest, r)
		case isEnd(r, 1):
			largest = append(largest, r)
		default:
			others = append(others, r)
		}
	}
	return slices.Concat(smallest, largest, others)
}

type wholeFamily struct {
	key, also registry.FamilyKey
	members   []*memo
	program   *registry.Program
	build     *Build
	// guests were recorded under the torch that the family names. They are members of guestsFrom.
	guests     []*memo
	guestsFrom *wholeFamily
}

// mayBuild reports whether a family without cells of its own is to build a model from its guests now.
func (f *wholeFamily) mayBuild() bool {
	other := f.guestsFrom
	if len(f.members) > 0 {
		return true
	}
	isRecording := slices.ContainsFunc(other.members, func(m *memo) bool { return m.traits.isCheck && m.traits.able })
	isOpen := slices.ContainsFunc(other.points(), (*point).open)
	awaitsEstimate := isOpen && mayEstimate(other.members[0].record.Cell.Workload)
	return !oneStack(other.members) && !isRecording && !awaitsEstimate
}

func (f *wholeFamily) arrange() {
	points := f.points()
	var recorded, open, uncovered []*point
	swept := 0
	checking := false
	estimated := mayEstimate(points[0].cell.Workload)
	for _, pt := range points {
		if slices.ContainsFunc(pt.members, func(m *memo) bool { return !m.traits.isCheck }) {
			swept++
		}
		checking = checking || slices.ContainsFunc(pt.members, func(m *memo) bool { return m.traits.isCheck && m.traits.able })
		switch {
		case pt.donor != nil:
			recorded = append(recorded, pt)
		case pt.waits:
			open = append(open, pt)
			if !f.covers(pt) {
				uncovered = append(uncovered, pt)
			}
		}
	}
	inputs := inputsAt(spread(len(recorded), mostInputs), func(i int) *point { return recorded[i] })
	fresh := newCensus()
	fresh.estimated = estimated
	for _, pt := range points {
		pt.covered = f.covers(pt)
		fresh.count(pt, 1)
	}
	few := len(recorded)+len(open) <= mostInputs
	p := f.program
	trusted := oneStack(f.members)
	var record []*point
	f.build = nil
	switch {
	case len(open) == 0:
	case !trusted, estimated && swept <= mostRecorded, p == nil && needsNoProgram(slices.Concat(recorded, open)):
		record = open
	case p == nil:
		record = fresh.design()
	case p.Stale != "", p.Refused != "" && !p.NeedMore && few:
		record = open
	case len(recorded) >= mostInputs && (len(p.Inputs) >= mostInputs || p.MadeFrom(digestsOf(inputs))):
		record = uncovered
	case len(uncovered) > 0 && p.MadeFrom(digestsOf(inputs)):
		record = fresh.pickNext()
	}
	wanted := len(open) > 0 && len(record) == 0 && (p == nil || len(uncovered) > 0)
	hasAllRecordings := len(open) == 0 && !checking
	finished := hasAllRecordings && trusted && f.mayBuild()
	asked := finished && unbuilt(p, digestsOf(inputs)) && lengthsOf(recorded) >= designLengths
	asked = asked && !p.MadeFrom(digestsOf(sampleInputs(recorded, nil)))
	if finished && (estimated || p != nil && (p.Stale != "" || p.Refused != "" && !p.NeedMore)) {
		inputs, estimated = sampleInputs(recorded, nil), true
		asked = len(inputs) > 1 && !p.MadeFrom(digestsOf(inputs))
	}
	if wanted || asked {
		f.build = &Build{Family: f.key, Also: f.also, ChunkSize: points[0].cell.ChunkSize, Inputs: inputs, Estimate: estimated}
		f.build.FindsJumps = mayEstimate(points[0].cell.Workload)
	}
	for _, pt := range points {
		f.assign(pt, slices.Contains(record, pt), trusted, lastCard(recorded))
	}
}

// points groups the members, by cost.
func (f *wholeFamily) points() []*point {
	type at struct{ seqLen, batch int }
	known := make(map[at]*point)
	var points []*point
	members := f.members
	if len(members) == 0 {
		members = f.guests
	}
	for _, m := range members {
		c := m.record.Cell
		pt := known[at{c.SeqLen, c.Batch}]
		if pt == nil {
			pt = &point{cell: &c}
			known[at{c.SeqLen, c.Batch}] = pt
			points = append(points, pt)
		}
		if len(f.members) == 0 {
			pt.guests = append(pt.guests, m)
		} else {
			pt.members = append(pt.members, m)
		}
	}
	for _, pt := range points {
		slices.SortFunc(pt.members, byRank)
		pt.donor = findDonor(slices.Concat(pt.members, pt.guests))
		for _, m := range pt.members {
			if m.traits.able && pt.recorder == nil {
				pt.recorder = m
			}
			pt.waits = pt.waits || m.traits.waits
			pt.started = pt.started || m.traits.out
			pt.misfit = pt.misfit || m.traits.misfit
		}
	}
	slices.SortFunc(points, byCost)
	return points
}

func needsNoProgram(points []*point) bool {
	return len(points) <= designLengths || (lengthsOf(points) < fewestLengths && !variesBatch(points))
}

func (f *wholeFamily) covers(pt *point) bool {
	return f.program.Covers(*pt.cell) &&
		!slices.ContainsFunc(pt.members, func(m *memo) bool { return m.traits.refusedBy == f.program.Digest })
}

// assign gives each member of a point its place.
func (f *wholeFamily) assign(pt *point, record, trusted bool, on card) {
	for _, m := range pt.members {
		next := place{record: !m.traits.shares || record && m == pt.recorder}
		switch {
		case !m.traits.waits:
		case !trusted:
			next.record = true
		case pt.donor != nil:
			next.source = source{trace: pt.donor.traits.trace, donor: pt.donor}
			next.card = pt.donor.traits.card
		case f.covers(pt):
			next.source = source{program: f.program.Digest}
			next.card = on
		}
		if own := m.traits.trace.Digest; own != "" && f.program.Covers(*pt.cell) && !slices.Contains(f.program.Inputs, own) {
			next.check = f.program.Digest
		}
		next.checkSoon = f.build != nil
		m.place = next
	}
}

func variesBatch(points []*point) bool {
	batches := make(map[int]bool)
	for _, pt := range points {
		batches[pt.cell.Batch] = true
	}
	return len(batches) >= fewestLengths && lengthsOf(points) < fewestLengths && mayEstimate(points[0].cell.Workload)
}

// lengthsOf counts the lengths among the points.
func lengthsOf(points []*point) int {
	lengths := make(map[int]bool)
	for _, pt := range points {
		lengths[pt.cell.SeqLen] = true
	}
	return len(lengths)
}

// oneStack reports whether all recordings were made with the same CUDA and
// torch. The versions are known only once something ran.
func oneStack(members []*memo) bool {
	stacks := map[[2]string]bool{}
	for _, m := range members {
		if m.traits.trace.Digest != "" {
			stacks[[2]string{m.traits.cuda, m.traits.torch}] = true
		}
	}
	return len(stacks) <= 1
}

// lastCard is the card of the most expensive recording.
func lastCard(recorded []*point) card {
	if n := len(recorded); n > 0 {
		return recorded[n-1].donor.traits.card
	}
	return card{}
}

// allFits are those of a planner that has seen nothing before.
func allFits(v registry.View) []Fit { return Next(v).Fit }

func allRepeats(v registry.View) []registry.IssueRequest {
	wanted := make(map[registry.Key]bool)
	for _, s := range v.Sweeps {
		if s.Cancelled || s.Rollout == nil || s.Rollout.Trigger == nil || s.Rollout.Trigger.Repeats == 0 || s.Rollout.Verdict != nil {
			continue
		}
		for _, id := range s.Cells {
			key := registry.Key{Origin: s.Origin, Cell: id}
			if rec := v.Records.Get(key); len(rec.Open) == 0 && s.Missing(rec) > 0 {
				wanted[key] = true
			}
		}
	}
	var out []registry.IssueRequest
	for key := range wanted {
		out = append(out, registry.IssueRequest{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: TimeoutSeconds(v.Records.Get(key).Cell), Repeat: true})
	}
	slices.SortFunc(out, func(a, b registry.IssueRequest) int {
		return cmp.Or(v.Records.Get(a.Key).Cell.Compare(v.Records.Get(b.Key).Cell), a.Key.Compare(b.Key))
	})
	return out
}

// findDonor returns the first recording, or nil.
func findDonor(members []*memo) *memo {
	recorded := slices.DeleteFunc(slices.Clone(members), func(m *memo) bool { return m.traits.trace.Digest == "" })
	slices.SortFunc(recorded, func(a, b *memo) int { return int(a.traits.index) - int(b.traits.index) })
	return cmp.Or(recorded...)
}
