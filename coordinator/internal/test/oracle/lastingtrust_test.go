package oracle

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// trustEffect is what an action may do to answers that are trusted and right.
type trustEffect int

const (
	// keepsTrust allows no refusal at any moment. It is the zero value, so a new operation of the API has to keep the
	// trust unless its action says otherwise.
	keepsTrust trustEffect = iota
	// suspendsTrust withdraws evidence that the fleet replaces by itself, so the trust is back once it is at rest.
	suspendsTrust
	// endsTrust changes the job or the GPUs, shows such a change, withdraws evidence or restores a backup.
	endsTrust
)

// expectTrust notes the answers that must stay trusted after every command from now on, through any number of steps
// that keep the trust. It returns those that must be trusted at the end of this step.
func (o *oracle) expectTrust(step scriptStep) (afterwards lastingTrust) {
	effect := step.action.trust
	if effect != endsTrust && o.isAtRest {
		o.undisturbed = o.listLastingTrust()
		if step.work == untilAtRest {
			afterwards = o.undisturbed
		}
	}
	if effect != keepsTrust {
		o.undisturbed = lastingTrust{}
	}
	return afterwards
}

// checkTrustAfter checks property 7 after one command.
func (o *oracle) checkTrustAfter(command registry.Command) {
	// Any run of a job with jumps may show one, and so contradict an answer.
	mayShowJump := command.TakeResult != nil && o.Toy.Jump != toyfleet.Jump{}
	// --remeasure --again asks to forget earlier runs, and so withdraws the check runs whose caps were wrong.
	withdrawsChecks := command.Retract != nil && o.isForgetting
	if mayShowJump || withdrawsChecks {
		o.undisturbed = lastingTrust{}
	}

	// Most commands are about one cell. The answers take turns after those, which saves most of the time.
	checked := o.undisturbed
	isAboutCell := command.TakeResult != nil || command.SetPrediction != nil || command.Settle != nil
	if isAboutCell && len(checked.answers) > 0 {
		at := int(o.Replica.Index) % len(checked.answers)
		checked.answers = checked.answers[at : at+1]
	}
	o.checkTrustLasts(checked)
}

var submitOverlapping = &action{operation: "submit", do: (*oracle).submitOverlapping}

// drawNeighbourScript returns a history in which nothing changes, while teams submit, cancel and measure again at the
// sizes of each other's cells and check runs. A usual history seldom has a matrix with the size of a check run.
func drawNeighbourScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 166))
	further := []*action{submitOverlapping, submitOverlapping, submitAgain, cancelOne, cancelOne}
	rounds := []int{0, 0, 1, 2, 3, untilAtRest}

	s := script{seed: seed, steps: []scriptStep{{submitRival, random.Uint64(), untilAtRest}}}
	next := submitOverlapping
	for range 4 {
		s.steps = append(s.steps, scriptStep{next, random.Uint64(), rounds[random.IntN(len(rounds))]})
		next = further[random.IntN(len(further))]
	}
	return s
}

// submitOverlapping submits a new matrix with the settings of an earlier one, one of its lengths, and the sizes of
// some check runs.
func (o *oracle) submitOverlapping() string {
	earlier := o.pickMatrix()
	m := o.drawMatrix()
	m.env = earlier.env
	m.kind = earlier.kind
	m.lengths = []int{pick(o, earlier.lengths...)}
	m.batches = earlier.batches

	var checks []proto.Cell
	for _, r := range o.Replica.View().Records.All() {
		if r.Check != nil {
			checks = append(checks, r.Cell)
		}
	}
	o.choice.Shuffle(len(checks), func(i, j int) { checks[i], checks[j] = checks[j], checks[i] })
	for _, check := range checks[:min(len(checks), 3)] {
		m.lengths = lists.AddNew(m.lengths, check.SeqLen)
	}
	if len(m.lengths) == 1 {
		m.lengths = append(m.lengths, m.lengths[0]+4)
	}
	slices.Sort(m.lengths)

	o.submitFile(m, o.choice.IntN(4) == 0, false)
	return ""
}

// TestOracleWithNeighbours takes the same flags as TestOracle.
func TestOracleWithNeighbours(t *testing.T) {
	playScripts(t, drawNeighbourScript, *firstHistory, *historyCount)
}
