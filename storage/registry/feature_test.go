package registry

import (
	"errors"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestTableOfFeaturesIsInOrder(t *testing.T) {
	seen := map[Feature]bool{}
	previous := OldestPeerFormat
	for _, f := range features {
		if seen[f.name] {
			t.Errorf("%q has two entries", f.name)
		}
		if f.format <= OldestPeerFormat {
			t.Errorf("every coordinator knows %q, so it needs no entry", f.name)
		}
		if f.format != previous && f.format != previous+1 {
			t.Errorf("%q has format %d, and follows an entry of format %d", f.name, f.format, previous)
		}
		if f.inCommand == nil && (f.drop != nil || f.request != nil) {
			t.Errorf("%q changes commands, but has no inCommand", f.name)
		}
		seen[f.name] = true
		previous = f.format
	}
}

func viewWithMember(format int) View {
	newest := Member{CommandVersion: NewestCommandVersion()}
	return View{Members: map[string]Member{"new": newest, "other": {CommandVersion: format}}}
}

// addMadeUpFeatures gives the table a further format until the test ends, so that its rules are tested even right after
// a release, when it is empty. Such a test must not be parallel.
func addMadeUpFeatures(t *testing.T) {
	released := features
	t.Cleanup(func() { features = released })

	format := NewestCommandVersion() + 1
	features = append(slices.Clip(features), feature{
		name: "needed", format: format,
		inCommand: func(c Command) bool { return c.jobs().Sweep != nil },
		inView:    func(v View) bool { return v.FleetID != "" },
	}, feature{
		name: "optional", format: format,
		inCommand: func(c Command) bool { return c.evidence().Runs != 0 },
		drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.Runs = 0 },
	})
}

func TestAFeatureWaitsForAllMembers(t *testing.T) {
	addMadeUpFeatures(t)
	for format, want := range map[int]bool{0: false, 5: false, OldestPeerFormat: false, NewestCommandVersion(): true} {
		v := viewWithMember(format)
		_, err := v.Prepare(Command{UpdateJobs: &UpdateJobs{Sweep: &AddSweep{}}})
		if got := v.CanStore("needed"); got != want || errors.Is(err, ErrOldMember) == want {
			t.Errorf("with a member of format %d, CanStore is %t and Prepare gives %v", format, got, err)
		}

		result := proto.Result{Evidence: proto.Evidence{Runs: 2}}
		got, err := v.Prepare(Command{TakeResult: &TakeResult{Result: result}})
		if isKept := got.evidence().Runs != 0; err != nil || isKept != want {
			t.Errorf("with a member of format %d, the optional part is kept: %t (%v)", format, isKept, err)
		}
	}
}

// An old coordinator could not read the snapshot that a restore sends it.
func TestANewerSnapshotWaitsForAllMembers(t *testing.T) {
	addMadeUpFeatures(t)
	for format, want := range map[int]error{OldestPeerFormat: ErrOldMember, NewestCommandVersion(): nil} {
		v := viewWithMember(format)
		v.FleetID = "fleet"
		if err := v.ReadableByMembers(); !errors.Is(err, want) {
			t.Errorf("with a member of format %d: %v, want %v", format, err, want)
		}
	}
}

// A member that has never been online has format 0, and one that was stopped for the upgrade may have any.
func TestPrepareRequestsTodaysRulesWhateverMembersHaveAnnounced(t *testing.T) {
	full := GroupKey{Group: "full"}
	imported := GroupKey{Origin: proto.OriginImported}
	fit := func(key GroupKey) Command { return Command{SetCoefficients: &SetCoefficients{Key: key}} }
	again := Command{AddSweep: &AddSweep{Remeasure: true}}
	allRules := AddSweep{Remeasure: true, MergeEqual: true, OpensOnlyChanges: true, SparesOtherTorch: true}
	own := []proto.Cell{{Workload: proto.Workload{Name: "job"}.WithCommand("train")}}
	for _, c := range []struct{ given, want Command }{
		{Command{Settle: &Settle{}}, Command{Settle: &Settle{}, CarryRuns: true, CarrySpread: true, KeepLate: true}},
		{Command{AddSweep: &AddSweep{}}, Command{AddSweep: &AddSweep{OpensOnlyChanges: true}}},
		{again, Command{AddSweep: &allRules}},
		{
			Command{AddSweep: &AddSweep{Cells: own}},
			Command{AddSweep: &AddSweep{Cells: own, OpensOnlyChanges: true, ComparesSizes: true}},
		},
		{fit(GroupKey{}), Command{SetCoefficients: &SetCoefficients{OneSeries: true}}},
		{fit(imported), fit(imported)},
		{fit(full), Command{SetCoefficients: &SetCoefficients{Key: full, KeepAll: true, OneSeries: true}}},
	} {
		c.want.Version = OldestPeerFormat
		for _, format := range []int{0, 5, OldestPeerFormat, NewestCommandVersion()} {
			v := viewWithMember(format)
			v.History = map[GroupKey][]*CoefficientSet{full: make([]*CoefficientSet, HistoryLimit)}
			before := toJSON(c.given)
			got, err := v.Prepare(c.given)
			if err != nil || toJSON(got) != toJSON(c.want) {
				t.Errorf("under format %d, got %s (%v), want %s", format, toJSON(got), err, toJSON(c.want))
			}
			if toJSON(c.given) != before {
				t.Errorf("the caller's command %s was changed", before)
			}
		}
	}
}
