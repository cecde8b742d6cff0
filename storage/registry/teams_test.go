package registry

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestOfTwoTeamsThatTakeOneNameTheFirstGetsIt(t *testing.T) {
	submit := func(id, team string, length int) Command {
		c := sweep(id, length)
		c.AddSweep.Name = "nightly"
		c.AddSweep.Team = team
		return c
	}
	l := newLog(t)
	l.apply(submit("old", "", 16))
	l.apply(submit("old", "a", 16))
	if reply := l.apply(submit("second", "b", 64)); !strings.Contains(reply.Refused, "the team a") {
		t.Errorf("the other team: %+v", reply)
	}
	if reply := l.apply(submit("automatic", "", 32)); !reply.Accepted {
		t.Errorf("the fleet's own sweep: %+v", reply)
	}
	if team := l.replay().View().TeamOfMatrix(proto.OriginMeasured, "nightly"); team != "a" {
		t.Errorf("the matrix belongs to %q", team)
	}
}

func TestAnImportKeepsItsTeamUntilItIsWithdrawn(t *testing.T) {
	l := newLog(t)
	formula := proto.Coefficients{Origin: proto.OriginImported, QuotaKind: proto.QuotaAllocator}
	formula.Group.Workload.Name = "runs"
	store := func(team string, points int) Reply {
		formula.Points = points
		set := SetCoefficients{Key: KeyOf(formula), Models: []proto.Coefficients{formula}, Team: team}
		return l.apply(Command{SetCoefficients: &set})
	}
	store("", 1)
	store("a", 2)
	if reply := store("b", 3); reply.Refused == "" {
		t.Error("another team has replaced it")
	}
	for _, want := range []string{"a", ""} {
		l.apply(Command{Retract: &Retract{Seen: l.View().AppliedIndex, Imports: []GroupKey{KeyOf(formula)}}})
		if team := l.View().TeamOfImport("runs"); team != want {
			t.Errorf("after a retraction it belongs to %q, want %q", team, want)
		}
	}
}
