package registry

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// firstSharedRevision is where the numbers begin that only formulas for all drivers use. No group gets that far.
const firstSharedRevision = 1_000_000

// sharedFloorFactor keeps those numbers apart from the groups' after a restore.
const sharedFloorFactor = 10

// Revision is a served formula that is not a fit as it was stored: a fit that was raised for the GPUs as they were,
// or a formula for all drivers. It holds only what differs from its fit, since fits are kept for ever.
type Revision struct {
	// Key is the group's, or its AllDriversKey or AllVersionsKey.
	// A group's fits and revisions share one series of numbers.
	Key    GroupKey  `json:"key"`
	Number int       `json:"number"`
	Index  uint64    `json:"index"`
	Time   time.Time `json:"time"`
	Why    string    `json:"why"`
	// OnlyTorch is set in a formula for all drivers that leaves out the groups of other torch versions.
	OnlyTorch string `json:"only_torch,omitempty"`
	// Fit is the revision of the fit, and Base its group if that is not Key.
	Base GroupKey `json:"base,omitzero"`
	Fit  int      `json:"fit"`
	// Versions replaces the group's driver, CUDA and torch.
	Versions [3]string `json:"versions"`
	Pieces   []Piece   `json:"pieces"`
	Notes    []string  `json:"notes,omitempty"`
}

// Piece is one item of a fit, with what a revision changes in it.
type Piece struct {
	Item int `json:"item"`
	// Domain is set if the piece has only some of the item's sizes.
	Domain *proto.Domain `json:"domain,omitempty"`
	// Values has the changed terms by position. Added names the terms that follow the fit's.
	Values   map[int]float64 `json:"values,omitempty"`
	Added    []string        `json:"added,omitempty"`
	Checked  *proto.Checked  `json:"checked,omitempty"`
	Residual float64         `json:"residual,omitempty"`
	// Notes are positions in Revision.Notes.
	Notes []int `json:"notes,omitempty"`
}

// AddRevisions stores revisions. Each gets its number, index and time here. A formula for all drivers or versions
// may bring a number, which it keeps if that is unused.
type AddRevisions struct {
	// Seen is the applied index of the view that they were made from. A formula that has had a revision since is left alone.
	Seen      uint64     `json:"seen"`
	Revisions []Revision `json:"revisions"`
	// OneSeries is as in SetCoefficients. Only with it may a revision have an AllVersionsKey.
	OneSeries bool `json:"one_series,omitempty"`
}

// Restores is what keeps pins apart across restores.
type Restores struct {
	// Floor is below all numbers that groups get from now on.
	Floor int `json:"floor"`
	// Imports are the imported groups that existed at a restore. The others count from 1, as scripts expect of a new import.
	Imports []GroupKey `json:"imports,omitempty"`
	// Lost has the index of each backup and of its restore. What happened between them is gone.
	Lost [][2]uint64 `json:"lost"`
}

// HasLost reports whether a restore has discarded the state at a raft index.
func (r Restores) HasLost(index uint64) bool {
	return slices.ContainsFunc(r.Lost, func(gap [2]uint64) bool { return gap[0] < index && index < gap[1] })
}

// restoresAfter returns the Restores of a backup that replaces now. A new cluster cannot know which numbers the old
// one gave out after the backup, so they go on from the Unix time, which no series of revisions overtakes for long.
func (v View) restoresAfter(now View, at uint64) Restores {
	floor := max(int(now.AppliedTime.Unix()), v.Restores.Floor, now.Restores.Floor, firstSharedRevision)
	imports := slices.Concat(v.Restores.Imports, now.Restores.Imports, v.GroupKeys(), now.GroupKeys())
	imports = slices.DeleteFunc(imports, func(key GroupKey) bool { return key.Origin != proto.OriginImported })
	slices.SortFunc(imports, GroupKey.Compare)
	for _, view := range []View{v, now} {
		for _, key := range slices.Concat(view.GroupKeys(), slices.Collect(maps.Keys(view.Served))) {
			if !key.IsForAllDrivers() {
				floor = max(floor, view.lastRevision(key))
			} else {
				floor = max(floor, view.lastRevision(key)/sharedFloorFactor+1)
			}
		}
	}
	return Restores{floor, slices.Compact(imports), append(slices.Clip(v.Restores.Lost), [2]uint64{v.AppliedIndex, at})}
}

// AllDriversKey returns the key of the formula for all drivers that a group's formula is part of.
func AllDriversKey(c proto.Coefficients) GroupKey {
	c.Group.Driver, c.Group.CUDA, c.Group.Torch = "", "", ""
	key := KeyOf(c)
	key.Group = allDriversPrefix + key.Group
	return key
}

// AllVersionsKey returns the key of the formula that a request gets if it names no version of the job. It has
// revisions only once a second version has been fitted.
func AllVersionsKey(c proto.Coefficients, allDrivers bool) GroupKey {
	c.Group.Workload = c.Group.Workload.WithoutVersion()
	key := KeyOf(c)
	if allDrivers {
		key = AllDriversKey(c)
	}
	key.Group += allVersionsSuffix
	return key
}

const (
	allDriversPrefix  = "all drivers "
	allVersionsSuffix = " all versions"
)

// IsForAllDrivers reports whether the key is that of a formula for all drivers.
func (k GroupKey) IsForAllDrivers() bool { return strings.HasPrefix(k.Group, allDriversPrefix) }

// IsForAllVersions reports whether the key is an AllVersionsKey.
func (k GroupKey) IsForAllVersions() bool { return strings.HasSuffix(k.Group, allVersionsSuffix) }

func (m *Machine) addRevisionsLocked(cmd *AddRevisions) (reply Reply) {
	for _, r := range cmd.Revisions {
		fit, earlier := m.v.Coefficients[cmp.Or(r.Base, r.Key)], m.v.Served[r.Key]
		overtakes := func(o *Revision) bool { return o.Index > cmd.Seen && o.OnlyTorch == r.OnlyTorch }
		if fit == nil || fit.Revision != r.Fit || !r.suits(fit) || m.v.Restored > cmd.Seen || slices.ContainsFunc(earlier, overtakes) {
			continue
		}
		r.Number = m.v.chooseNumber(&r, fit, cmd.OneSeries)
		r.Index, r.Time, reply.Accepted = m.v.AppliedIndex, m.v.AppliedTime, true
		own(m, &m.v.Served)[r.Key] = append(slices.Clip(earlier), &r)
	}
	return reply
}

// chooseNumber returns the number under which a revision is stored.
func (v View) chooseNumber(r *Revision, fit *CoefficientSet, oneSeries bool) int {
	last := v.lastRevision(r.Key)
	if r.Key.IsForAllVersions() && r.Number > last {
		return r.Number // that of one version's formula, which has the same terms
	}
	if oneSeries && r.Key.Origin != proto.OriginImported {
		last = max(last, v.lastOfSeries(r.Key, fit.Models[0].Group))
	}
	switch {
	case !r.Key.IsForAllDrivers():
		return max(v.nextRevision(r.Key), last+1)
	case r.Number > last && v.Restores.Floor == 0:
		return r.Number
	}
	return max(last, firstSharedRevision, v.Restores.Floor*sharedFloorFactor) + 1
}

// lastRevision returns the highest number that a key has, or 0.
func (v View) lastRevision(key GroupKey) int {
	return cmp.Or(v.Newest(key), &CoefficientSet{}).Revision
}

// nextRevision returns the next number of a group.
func (v View) nextRevision(key GroupKey) int {
	floor := v.Restores.Floor
	if _, known := slices.BinarySearchFunc(v.Restores.Imports, key, GroupKey.Compare); key.Origin == proto.OriginImported && !known {
		floor = 0
	}
	return max(v.lastRevision(key), floor) + 1
}

// suits reports whether the revision refers only to items, terms and notes that exist.
func (r *Revision) suits(fit *CoefficientSet) bool {
	for _, p := range r.Pieces {
		if p.Item < 0 || p.Item >= len(fit.Models) || slices.ContainsFunc(p.Notes, func(i int) bool { return i < 0 || i >= len(r.Notes) }) {
			return false
		}
		for i := range p.Values {
			if i < 0 || i >= len(fit.Models[p.Item].Terms)+len(p.Added) {
				return false
			}
		}
	}
	return len(r.Pieces) > 0
}

// Apply returns the formulas of the revision, given its fit.
func (r *Revision) Apply(fit *CoefficientSet) *CoefficientSet {
	set := *fit
	set.Revision, set.Index, set.Fitted, set.Why, set.OnlyTorch, set.Models = r.Number, r.Index, r.Time, r.Why, r.OnlyTorch, nil
	for _, p := range r.Pieces {
		c := fit.Models[p.Item]
		c.Group.Driver, c.Group.CUDA, c.Group.Torch = r.Versions[0], r.Versions[1], r.Versions[2]
		c.Terms, c.Checked, c.ResidualMaxRel = slices.Clone(c.Terms), p.Checked, max(c.ResidualMaxRel, p.Residual)
		if p.Domain != nil {
			c.Domain = *p.Domain
		}
		for _, name := range p.Added {
			c.Terms = append(c.Terms, proto.Term{Name: name, Unit: "bytes"})
		}
		for i, value := range p.Values {
			c.Terms[i].Value, c.Terms[i].Lo, c.Terms[i].Hi = value, value, value
		}
		for _, i := range p.Notes {
			c.Notes = append(slices.Clip(c.Notes), r.Notes[i])
		}
		set.Models = append(set.Models, c)
	}
	return &set
}

// fitOf returns the fit that a revision was made from. It is nil only in a damaged backup.
func (v View) fitOf(r *Revision) *CoefficientSet {
	fits := v.Revisions(cmp.Or(r.Base, r.Key))
	if i, found := slices.BinarySearchFunc(fits, r.Fit, func(s *CoefficientSet, n int) int { return cmp.Compare(s.Revision, n) }); found {
		return fits[i]
	}
	return nil
}

// NewestFirst lists everything that has a number under a key: its fits, and its other revisions.
func (v View) NewestFirst(key GroupKey) iter.Seq[*CoefficientSet] {
	return func(yield func(*CoefficientSet) bool) {
		for fits, served := v.Revisions(key), v.Served[key]; len(fits)+len(served) > 0; {
			var next *CoefficientSet
			if f, s := len(fits)-1, len(served)-1; s < 0 || f >= 0 && fits[f].Revision > served[s].Number {
				next, fits = fits[f], fits[:f]
			} else {
				next, served = served[s].Apply(v.fitOf(served[s])), served[:s]
			}
			if !yield(next) {
				return
			}
		}
	}
}

// Newest returns the last revision of a key, or nil.
func (v View) Newest(key GroupKey) *CoefficientSet {
	for set := range v.NewestFirst(key) {
		return set
	}
	return nil
}
