package registry

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Feature names something that a coordinator of the last release cannot store. The table in features.go lists them all.
type Feature string

// The features that other code asks for. The rest have their names only in the table.
const (
	FeatureSettling     Feature = "whether training has settled"
	FeatureJoinedChecks Feature = "test runs that join another sweep's cells"
)

// feature is an entry of the table. Any of its functions may be nil.
type feature struct {
	name Feature
	// format is the first version of commands and snapshots that has it.
	format int

	// request switches it on in a command that the leader is about to propose. It is for rules that all commands of a
	// kind should follow, whoever makes them.
	request func(c *Command, v View)
	// inCommand reports whether a command uses it.
	inCommand func(c Command) bool
	// drop takes it out of such a command while an older coordinator is left. Without one, the command is refused.
	drop func(c *Command)

	// These report whether a part of a snapshot uses it. inRecord and inRun also see a cell's earlier measurements.
	inView   func(v View) bool
	inSweep  func(s *Sweep) bool
	inRecord func(r *Record) bool
	inRun    func(r *Run) bool
	inGPU    func(g *GPU) bool
}

// edit replaces what a field points to by a copy, and returns that. request and drop change a command only through it,
// since the caller still has the original.
func edit[T any](field **T) *T {
	*field = new(**field)
	return *field
}

func (f *feature) isInCommand(c Command) bool { return f.inCommand != nil && f.inCommand(c) }

func (f *feature) isInView(v View) bool {
	if hasValue(v.Sweeps, f.inSweep) || hasValue(v.Inventory.GPUs, f.inGPU) {
		return true
	}
	if f.inRecord != nil || f.inRun != nil {
		for _, r := range v.Records.All() {
			if f.isInRecord(r) || slices.ContainsFunc(r.Earlier, f.isInRecord) {
				return true
			}
		}
	}
	return f.inView != nil && f.inView(v)
}

func (f *feature) isInRecord(r *Record) bool {
	if f.inRun != nil {
		for i := range r.Runs {
			if f.inRun(&r.Runs[i]) {
				return true
			}
		}
	}
	return f.inRecord != nil && f.inRecord(r)
}

// hasValue reports whether a value of a map passes a test. None passes a test that is nil.
func hasValue[K comparable, V any](items map[K]V, test func(V) bool) bool {
	if test == nil {
		return false
	}
	for _, item := range items {
		if test(item) {
			return true
		}
	}
	return false
}

func formatOf(name Feature) int {
	for i := range features {
		if features[i].name == name {
			return features[i].format
		}
	}
	panic(fmt.Sprintf("registry: the table has no feature %q", name))
}

// NewestCommandVersion returns the newest command version that this build applies, which is that of its newest Feature.
func NewestCommandVersion() int {
	if len(features) == 0 {
		return OldestPeerFormat
	}
	return features[len(features)-1].format
}

// CanStore reports whether every coordinator knows a feature. One that has not announced its version knows none.
func (v View) CanStore(name Feature) bool { return allApply(formatOf(name), v.Members) }

// Needs is the lowest command version in which c can be written: that of the newest Feature that it uses.
func (c Command) Needs() int {
	for i := range slices.Backward(features) {
		if features[i].isInCommand(c) {
			return features[i].format
		}
	}
	return OldestPeerFormat
}

// snapshotVersion returns the lowest version that the view can be written in.
func (v View) snapshotVersion() int {
	for i := range slices.Backward(features) {
		if features[i].isInView(v) {
			return features[i].format
		}
	}
	return OldestPeerFormat
}

// Prepare returns a command as the leader proposes it: with the newest rules that all members know, and in the lowest
// version that it can be written in. It fails with ErrOldMember if a member could not apply it, and so would stop.
func (v View) Prepare(c Command) (_ Command, err error) {
	requestRules(&c, v)
	for i := range features {
		if request := features[i].request; request != nil {
			request(&c, v)
		}
	}
	c = c.TrimFor(v.Members)
	c.Version, err = Gate(c, v.Members)
	return c, err
}

// TrimFor returns the command without the optional parts that one of these members could
// not read, so that sweeps go on during an upgrade.
func (c Command) TrimFor(members map[string]Member) Command {
	for i := range slices.Backward(features) {
		f := &features[i]
		if allApply(f.format, members) {
			break
		}
		if f.drop != nil && f.isInCommand(c) {
			f.drop(&c)
		}
	}
	return c
}

// ErrOldMember is returned by Gate for a command that a coordinator of the
// cluster could not apply. Nothing was proposed; the same goes once it is upgraded.
var ErrOldMember = errors.New("a coordinator in the cluster runs an older build")

// OldMemberError is ErrOldMember with the coordinator that it is about, and the command versions.
type OldMemberError struct {
	ID         string
	Needs, Has int
}

// CheckPeer fails with an OldMemberError if a coordinator whose newest format is this one cannot run beside this build.
func CheckPeer(id string, format int) error {
	if format >= OldestPeerFormat {
		return nil
	}
	return &OldMemberError{ID: id, Needs: OldestPeerFormat, Has: format}
}

// IsTooOld reports whether the coordinator cannot run beside this build at all.
func (e *OldMemberError) IsTooOld() bool { return e.Has < OldestPeerFormat }

func (e *OldMemberError) Error() string {
	if e.IsTooOld() {
		return fmt.Sprintf("coordinator %s runs a release older than %s, which cannot run beside this one, "+
			"so nothing was changed: stop all coordinators, and then start the new ones", e.ID, oldestPeerRelease)
	}
	const form = "%s: this needs command version %d and %s supports up to %d; " +
		"upgrade it, or remove it if it is gone for good"
	return fmt.Sprintf(form, ErrOldMember, e.Needs, e.ID, e.Has)
}

// Unwrap returns ErrOldMember.
func (e *OldMemberError) Unwrap() error { return ErrOldMember }

// Gate is the version under which a command goes into the log of these members:
// the lowest that it can be written in, so that every build which can read it
// does. It fails with ErrOldMember when a member has announced less.
func Gate(c Command, members map[string]Member) (version int, err error) {
	return gate(c.Needs(), members)
}

func gate(needs int, members map[string]Member) (version int, err error) {
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if has := members[id].newestFormat(); has < needs {
			return 0, &OldMemberError{ID: id, Needs: needs, Has: has}
		}
	}
	return needs, nil
}

func allApply(format int, members map[string]Member) bool {
	return !hasValue(members, func(m Member) bool { return m.newestFormat() < format })
}

// newestFormat takes a member that has announced no version for the oldest that may take part. So it does one that has
// announced less: that was before all coordinators were stopped for the upgrade, or else CheckPeer refuses it.
func (m Member) newestFormat() int { return max(m.CommandVersion, OldestPeerFormat) }
