//go:build long

package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// standingProperty is the number under which rules.go lists what this file checks.
const standingProperty = 11

// TeamView is what a team is told of its matrix.
type TeamView struct {
	health.Standing
	// Listed is the matrix's entry in cluster status, or nil.
	Listed *health.Sweep
	// Texts has each screen and page by its name. Green names the pages that call something trusted.
	Texts map[string]string
	Green []string
}

// TeamReader looks at a sweep's screens and pages.
type TeamReader func(fleet toyfleet.Served, sweep proto.MatrixID) TeamView

// StandingCounts says how much some histories have shown.
type StandingCounts struct{ Listed, Trusted, Cured int }

// standingChecker adds its steps to one of the oracle's histories.
type standingChecker struct {
	read TeamReader
	*StandingCounts
}

// PlayWithTeams plays one of the oracle's histories. After each step it reads what every team is told, and twice it
// does what they are told.
func PlayWithTeams(t *testing.T, seed uint64, read TeamReader, counts *StandingCounts) {
	c := standingChecker{read, counts}
	look := &action{do: c.checkAll}
	obey := &action{do: c.checkCure}
	drawn := drawScript(seed)
	s := drawn
	s.steps = nil
	for i, step := range drawn.steps {
		s.steps = append(s.steps, step, scriptStep{action: look})
		if i == 1+int(seed%oracleSteps) || i == len(drawn.steps)-1 {
			s.steps = append(s.steps, scriptStep{action: obey, work: untilAtRest})
		}
	}
	if found := s.play(t); found.fault != "" {
		t.Errorf("%s\nafter:\n  %s", found.fault, strings.Join(found.story, "\n  "))
	}
}

// readAll returns what each matrix's team is told, in the order of their names.
func (c standingChecker) readAll(o *oracle) (views []TeamView) {
	fleet := o.Serve()
	live := o.listLiveSweeps()
	for _, name := range slices.Sorted(maps.Keys(live)) {
		view := c.read(fleet, live[name][len(live[name])-1].ID)
		c.checkView(o, view, live[name])
		views = append(views, view)
	}
	return views
}

func (c standingChecker) checkAll(o *oracle) string {
	c.readAll(o)
	return ""
}

func (c standingChecker) checkView(o *oracle, v TeamView, sweeps []*registry.Sweep) {
	if isListed := v.Listed != nil; isListed != (v.Behind && !v.Dismissed) {
		o.reject(standingProperty, "cluster status has %+v, and the standing is %+v", v.Listed, v.Standing)
	}
	if v.Listed != nil {
		c.Listed++
		checkAgainstStatus(o, v)
	}
	for name, text := range v.Texts {
		start := strings.Join(append([]string{v.Headline()}, v.Details()...), " ")
		if !strings.HasPrefix(text, start) {
			o.reject(standingProperty, "%s does not start with %q:\n%s", name, start, text)
		}
		if v.Listed != nil && !isOnlyWaiting(*v.Listed) && strings.Contains(strings.ToLower(text), "nothing to do") {
			o.reject(standingProperty, "%s gives the all-clear for %+v:\n%s", name, v.Standing, text)
		}
	}
	if !v.Trusted && len(v.Green) > 0 {
		o.reject(standingProperty, "%q show something as trusted beside %+v", v.Green, v.Standing)
	}
	if v.Trusted && !o.isUnannounced {
		c.Trusted++
		checkOwnSizesAreTrusted(o, sweeps)
	}
}

func isOnlyWaiting(listed health.Sweep) bool {
	return !slices.ContainsFunc(listed.Reasons, func(r health.SweepReason) bool { return r.Next != health.NextWait })
}

// checkAgainstStatus holds a standing against the words of cluster status for this matrix alone.
func checkAgainstStatus(o *oracle, v TeamView) {
	finding := health.OutdatedSweeps([]health.Sweep{*v.Listed})[0]
	status := finding.String() + "\n" + strings.Join(finding.Lines(), "\n")
	for _, r := range v.Listed.Reasons {
		if !slices.ContainsFunc(v.Causes, func(cause string) bool { return strings.HasPrefix(cause, r.Message) }) {
			o.reject(standingProperty, "the standing %+v lacks a cause of\n%s", v.Standing, status)
		}
	}
	isForOtherFinding := v.Command == checkAllCommand
	hasCommand := v.Command != "" && strings.Contains(status, v.Command)
	needsCommand := strings.Contains(finding.Advice, "--remeasure") || v.Command != ""
	if needsCommand && !hasCommand && !isForOtherFinding {
		o.reject(standingProperty, "the standing %+v lacks the command of\n%s", v.Standing, status)
	}
}

func checkOwnSizesAreTrusted(o *oracle, sweeps []*registry.Sweep) {
	cells := o.listPromisedCells(sweeps)
	for _, model := range lists.Distinct(o.GPUs, modelOf) {
		for _, c := range cells {
			size := facts.Size{SeqLen: c.SeqLen, Batch: c.Batch}
			q := oracleQuestion{size, model, answer.AllDrivers, c.Env, c.QuotaKind}
			if doubts := o.findQuotaDoubts(q); len(doubts) > 0 {
				o.reject(standingProperty, "%s is called trusted, but %v has %q", sweeps[0].Name, q, doubts.Messages())
			}
		}
	}
}

const checkAllCommand = "fleetctl agents check --all"

// checkCure repairs what no command can, and then gives each listed matrix's command. Another is needed only if the
// runs of one show something new: a growth, a GPU that differs, or a cell that fails.
func (c standingChecker) checkCure(o *oracle) string {
	o.calmDown()
	o.healStore()
	o.work(untilAtRest)
	const mostCommands = 5
	var last TeamView
	hasGrown := false
	for range mostCommands {
		views := c.readAll(o)
		at := slices.IndexFunc(views, func(v TeamView) bool { return v.Listed != nil })
		if at < 0 {
			return ""
		}
		v := views[at]
		if v.Matrix == last.Matrix && v.Command == last.Command && !hasGrown {
			o.reject(standingProperty, "%q has not cured %+v", last.Command, v.Standing)
		}
		increases := len(o.Replica.View().Inventory.Increases)
		giveCommand(o, v)
		o.work(untilAtRest)
		hasGrown = len(o.Replica.View().Inventory.Increases) > increases
		last = v
		c.Cured++
	}
	o.reject(standingProperty, "after %d commands, the last standing was %+v", mostCommands, last.Standing)
	return ""
}

func giveCommand(o *oracle, v TeamView) {
	o.tell(fmt.Sprintf("the team of %s runs %s", v.Matrix, v.Command))
	switch v.Command {
	case "fleetctl matrix submit --remeasure":
		o.StartRemeasure(coordinator.SubmitRequest{})
	case "fleetctl matrix submit --remeasure --again":
		o.StartRemeasure(coordinator.SubmitRequest{Again: true})
	case checkAllCommand:
		o.checkAllGPUs()
	default:
		o.reject(standingProperty, "at rest, with every agent online, there is no command for %+v", v.Standing)
	}
}
