package parts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

type (
	cells = []viewtest.Cell
	gpus  = []viewtest.GPU
)

// listParts returns those of a question that names some drivers.
func listParts(t *testing.T, measured cells, known gpus, drivers string) []parts.Part {
	fleet := advicetest.Fleet{Cells: measured, GPUs: known}.Open()
	subject := answer.Subject{Workload: viewtest.Workload, Driver: drivers}
	match, err := fleet.Match(answer.Question{Subject: subject, Origin: viewtest.Origin, Kind: proto.QuotaAllocator})
	if err != nil {
		t.Fatal(err)
	}
	return fleet.List(match.Scope)
}

func describe(part parts.Part, from parts.Key) string {
	text := strings.TrimSpace(part.Driver.Version + " " + part.Torch)
	if len(part.Warnings(from)) > 0 {
		text += " from " + from.Table.Group.Driver
	}
	return text
}

var (
	old      = viewtest.Measured(100, 1000)
	upgraded = old.Under("590.1", 0)
)

func TestWhatAnAnswerMustCover(t *testing.T) {
	newTorch := old
	newTorch.Torch = "2.12.0"
	bothDrivers := gpus{{}, {Driver: "590.1"}}
	for _, row := range []struct {
		name     string
		measured cells
		known    gpus
		drivers  string
		want     string
	}{
		{"the driver that is named", cells{old, upgraded}, bothDrivers, "580.1", "[580.1]"},
		{"all drivers that GPUs have", cells{old, upgraded}, bothDrivers, "all", "[580.1 590.1]"},
		{"no driver means all", cells{old, upgraded}, bothDrivers, "", "[580.1 590.1]"},
		{"not one that no GPU has any more", cells{old, upgraded}, gpus{{Driver: "590.1"}}, "", "[590.1]"},
		{"another stands in for one without results", cells{old}, bothDrivers, "", "[580.1 590.1 from 580.1]"},
		{"also before any GPU has it", cells{old}, gpus{{}}, "all,600.1", "[580.1 600.1 from 580.1]"},
		{"each torch in use", cells{old, newTorch}, gpus{{}, {Torch: "2.12.0"}}, "", "[580.1 2.11.0 580.1 2.12.0]"},
		{"and no other", cells{old, newTorch}, gpus{{Torch: "2.12.0"}}, "", "[580.1 2.12.0]"},
	} {
		var got []string
		for _, part := range listParts(t, row.measured, row.known, row.drivers) {
			got = append(got, describe(part, part.From[0]))
		}
		if fmt.Sprint(got) != row.want {
			t.Errorf("%s: %v, want %s", row.name, got, row.want)
		}
	}
}

func TestWhoseAnswerAPartGets(t *testing.T) {
	type reply struct {
		isExact bool
		err     error
	}
	exact := reply{isExact: true}
	estimate := reply{}
	unknown := reply{err: answer.Refusef(answer.NotCovered, "no such size")}
	tooLarge := reply{err: answer.Refusef(answer.NothingFits, "it fills the card")}
	for _, row := range []struct {
		name       string
		own, other reply
		want       string
	}{
		{"its own", exact, exact, "590.1"},
		{"an exact one before its own estimate", estimate, exact, "590.1 from 580.1"},
		{"its own estimate before another", estimate, estimate, "590.1"},
		{"another's if it has none", unknown, estimate, "590.1 from 580.1"},
		{"none if the job has filled its card", tooLarge, exact, "refused"},
	} {
		part := listParts(t, cells{old, upgraded}, gpus{{Driver: "590.1"}}, "all")
		answers, err := parts.Ask(part, func(p parts.Part, from parts.Key) (int, bool, error) {
			if p.HasDriverOf(from) {
				return 0, row.own.isExact, row.own.err
			}
			return 0, row.other.isExact, row.other.err
		})
		got := "refused"
		if err == nil {
			got = describe(answers[0].Part, answers[0].From)
		}
		if got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}
