package registry

import (
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestTableOfFeaturesIsInOrder(t *testing.T) {
	seen := map[Feature]bool{}
	previous := CommandVersion
	for _, f := range features {
		if seen[f.name] {
			t.Errorf("%q has two entries", f.name)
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

func TestAFeatureWaitsForAllMembers(t *testing.T) {
	for _, c := range []struct {
		format             int
		canStore, hasOlder bool
	}{{0, false, false}, {5, false, true}, {6, true, false}, {7, true, false}} {
		v := viewWithMember(c.format)
		canStore := v.CanStore(FeatureConfirmedBackups)
		hasOlder := v.HasOlderMember(FeatureConfirmedBackups)
		if canStore != c.canStore || hasOlder != c.hasOlder {
			t.Errorf("with a member of format %d, CanStore is %t and HasOlderMember %t", c.format, canStore, hasOlder)
		}
	}
}

func TestPrepareRequestsTheRulesThatAllMembersKnow(t *testing.T) {
	full := GroupKey{Group: "full"}
	imported := GroupKey{Origin: proto.OriginImported}
	fit := func(key GroupKey) Command { return Command{SetCoefficients: &SetCoefficients{Key: key}} }
	again := Command{AddSweep: &AddSweep{Remeasure: true}}
	allRules := AddSweep{Remeasure: true, MergeEqual: true, OpensOnlyChanges: true, SparesOtherTorch: true}
	for _, c := range []struct {
		format      int
		given, want Command
	}{
		{12, Command{Settle: &Settle{}}, Command{Version: 12, Settle: &Settle{}, CarryRuns: true, CarrySpread: true}},
		{11, Command{AddSweep: &AddSweep{}}, Command{Version: 11, AddSweep: &AddSweep{OpensOnlyChanges: true}}},
		{11, again, Command{Version: 11, AddSweep: &allRules}},
		{10, again, Command{Version: 7, AddSweep: &AddSweep{Remeasure: true, MergeEqual: true}}},
		{10, Command{Settle: &Settle{}}, Command{Version: 10, Settle: &Settle{}, CarryRuns: true}},
		{9, Command{Settle: &Settle{}}, Command{Version: 1, Settle: &Settle{}}},
		{7, fit(GroupKey{}), Command{Version: 7, SetCoefficients: &SetCoefficients{OneSeries: true}}},
		{7, fit(imported), Command{Version: 1, SetCoefficients: &SetCoefficients{Key: imported}}},
		{6, fit(full), Command{Version: 3, SetCoefficients: &SetCoefficients{Key: full, KeepAll: true}}},
	} {
		v := viewWithMember(c.format)
		v.History = map[GroupKey][]*CoefficientSet{full: make([]*CoefficientSet, HistoryLimit)}
		before := toJSON(c.given)
		got, err := v.Prepare(c.given)
		if err != nil || toJSON(got) != toJSON(c.want) {
			t.Errorf("under format %d, got %s (%v), want %s", c.format, toJSON(got), err, toJSON(c.want))
		}
		if toJSON(c.given) != before {
			t.Errorf("the caller's command %s was changed", before)
		}
	}
	if _, err := viewWithMember(4).Prepare(again); !errors.Is(err, ErrOldMember) {
		t.Errorf("a command that a member cannot apply gives %v", err)
	}
}

// TestEveryFieldKeepsItsFormat cannot see what takes a certain value, or two fields at once.
func TestFeaturesOfSeveralFieldsKeepTheirFormats(t *testing.T) {
	resumed := View{Records: Records{}.With(&Record{}), Settlements: map[Key][]*Settlement{{}: {{Resumes: 1}}}}
	if got := resumed.snapshotVersion(); got != 6 {
		t.Errorf("an earlier settlement that resumes another has format %d, want 6", got)
	}
	byName := GroupKey{Group: allVersionsSuffix}
	if got := (View{Served: map[GroupKey][]*Revision{byName: nil}}).snapshotVersion(); got != 7 {
		t.Errorf("revisions for all versions have format %d, want 7", got)
	}
	revisions := Command{AddRevisions: &AddRevisions{Revisions: []Revision{{Key: byName}, {}}}}
	if got := revisions.TrimFor(viewWithMember(6).Members).AddRevisions.Revisions; len(got) != 1 {
		t.Errorf("format 6 gets the revisions %+v, want only the second", got)
	}
	counted := Command{TakeResult: &TakeResult{}}
	counted.TakeResult.Result.Evidence.Meters = proto.Meters{Weights: new(proto.GiB), WeightsMethod: 1}
	if counted.TrimFor(viewWithMember(10).Members).evidence().Meters.Weights != nil {
		t.Error("format 10 gets weights without the method that counted them")
	}
}
