package oracle

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var (
	firstHistory    = flag.Uint64("history.seed", 1, "the seed of the first random history")
	historyCount    = flag.Uint64("history.n", 1, "how many random histories to play")
	shrinkHistories = flag.Bool("history.shrink", true, "shorten a history that the oracle rejects")
)

// untilAtRest stands for as many rounds as the fleet needs.
const untilAtRest = -1

// oracleSteps is how many steps follow the first sweep of a history.
const oracleSteps = 8

// mostOracleCommands is far more than any history takes, even with dense sweeps whose cells are all recorded for noise.
const mostOracleCommands = 15000

// script is a history before it is played. Each step draws its details from its own seed, so it still means much the
// same when other steps are left out.
type script struct {
	// seed decides what kind of job it is.
	seed  uint64
	steps []scriptStep
}

type scriptStep struct {
	action *action
	seed   uint64
	// work is for how many rounds the fleet then works, unless it comes to rest before.
	work int
}

// action is one kind of step.
type action struct {
	// operation is the id of the API's operation that it stands for, or "" for a change of the world.
	operation string
	// weight is how often it is drawn, compared with the others.
	weight int
	// changesJob leaves it out of the histories of a steady job.
	changesJob bool
	// trust says what it may do to the answers that are trusted.
	trust trustEffect
	// do takes the step, and says in plain words what it did. It returns "" if there was nothing to do.
	do func(*oracle) string
}

func drawScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 107))
	isSteady := random.IntN(5) == 0
	var actions []*action
	for _, a := range slices.Concat(operatorActions, worldActions) {
		if !isSteady || !a.changesJob {
			actions = append(actions, slices.Repeat([]*action{a}, a.weight)...)
		}
	}
	s := script{seed: seed, steps: []scriptStep{{submitNew, random.Uint64(), untilAtRest}}}
	for range oracleSteps {
		work := []int{0, 1, 3, untilAtRest, untilAtRest, untilAtRest}[random.IntN(6)]
		s.steps = append(s.steps, scriptStep{actions[random.IntN(len(actions))], random.Uint64(), work})
	}
	return s
}

// oracle is one history as it is played.
type oracle struct {
	*toyfleet.Rig
	// choice draws the details of a step. steps tell the story so far.
	choice *rand.Rand
	steps  []string
	backup *registry.View
	truth
	// matrices are the files that teams have submitted, and submitted has the file of each sweep.
	matrices  []*oracleMatrix
	submitted map[proto.MatrixID]*oracleMatrix
	// pins are formulas that tools have pulled, and go on using.
	pins       []oraclePin
	dismissals []oracleDismissal

	// draw chooses the questions, without changing the history.
	draw *rand.Rand
	// index and replays are kept for the whole history, as a coordinator keeps them.
	index   quota.Index
	replays replay.Answers
	// isUnannounced says that a GPU or a watched file has changed, and that the leader has not heard of it yet.
	isUnannounced bool
	isAtRest      bool
	// undisturbed are the answers that must stay trusted after every command.
	undisturbed lastingTrust
	// isForgetting says that a matrix is being submitted with --remeasure --again.
	isForgetting bool
	verdicts
	// rejected is the first fault. It is kept, because the leader catches a panic in its background work.
	rejected rejection
}

// verdicts counts the trusted answers that were held against the job, and those that unseen growth has excused.
type verdicts struct{ judged, judgedWithNoise, excused int }

func newOracle(t testing.TB, seed uint64) *oracle {
	o := &oracle{submitted: map[proto.MatrixID]*oracleMatrix{}, draw: rand.New(rand.NewPCG(seed, 1))}
	o.Rig = toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	o.choice = rand.New(rand.NewPCG(seed, 2))
	o.AfterCommand = o.followCommand
	return o
}

func pick[T any](o *oracle, options ...T) T { return options[o.choice.IntN(len(options))] }

// rejection ends a history that breaks a property.
type rejection string

// rejecting turns a fatal error of the rig into a rejection, so that the history can be played again in a shorter form.
type rejecting struct{ testing.TB }

func (rejecting) Fatal(args ...any) { panic(rejection(fmt.Sprint(args...))) }

func (rejecting) Fatalf(format string, args ...any) { panic(rejection(fmt.Sprintf(format, args...))) }

func (o *oracle) reject(property int, format string, args ...any) {
	o.rejected = cmp.Or(o.rejected, rejection(fmt.Sprintf("property %d: %s", property, fmt.Sprintf(format, args...))))
	panic(o.rejected)
}

// outcome is what came of playing a script.
type outcome struct {
	story []string
	// fault is empty if every property has held.
	fault string
	verdicts
}

func (s script) play(t testing.TB) (out outcome) {
	o := newOracle(rejecting{t}, s.seed)
	defer func() {
		out.story = o.steps
		out.verdicts = o.verdicts
		switch fault := recover().(type) {
		case nil:
		case rejection:
			out.fault = string(fault)
		default:
			t.Logf("after:\n%s", strings.Join(o.steps, "\n"))
			panic(fault)
		}
	}()
	o.tell(o.drawJob())
	for _, step := range s.steps {
		o.take(step)
	}
	o.choice = rand.New(rand.NewPCG(s.seed, 3))
	o.checkRecovery()
	return out
}

// tell adds a sentence to the history's story.
func (o *oracle) tell(text string) {
	if text != "" {
		o.steps = append(o.steps, text)
	}
}

func (o *oracle) take(step scriptStep) {
	o.choice = rand.New(rand.NewPCG(step.seed, 4))
	trusted := o.expectTrust(step)
	o.isAtRest = false
	o.tell(step.action.do(o))
	o.checkSafety(thoroughly)
	o.work(step.work)
	o.checkTrustLasts(o.undisturbed)
	o.checkTrustLasts(trusted)
}

// work lets the fleet work for some rounds, or until it is at rest.
func (o *oracle) work(rounds int) {
	if rounds == untilAtRest {
		o.tell("the fleet works until it is at rest")
		o.comeToRest()
		return
	}
	if rounds > 0 {
		o.tell(fmt.Sprintf("each GPU gets up to %d runs", rounds))
	}
	for range rounds {
		o.Step()
	}
	o.checkSafety(thoroughly)
}

// comeToRest checks property 4, since the rig fails if the fleet goes on for ever. A panic is no rest either.
func (o *oracle) comeToRest() {
	o.RestLong()
	if log := o.ErrorLog.String(); strings.Contains(log, "panicked") {
		o.reject(4, "the leader has logged:\n%s", log)
	}
	o.isAtRest = true
	o.expectSpotCheck()
	o.checkSafety(thoroughly)
	o.checkFinding()
	o.checkModelsAreTested()
	o.pullFormula()
}

// followCommand is called after every command that the coordinator proposes.
func (o *oracle) followCommand(command registry.Command, before registry.View) {
	if o.Replica.Index > mostOracleCommands {
		o.reject(4, "the leader goes on proposing commands")
	}
	o.followTruth(command, before)
	if command.Issue == nil {
		o.checkSafety(briefly)
		o.checkTrustAfter(command)
	}
}

// shrink returns a script that breaks the same property, and from which no single step can be left out.
func (s script) shrink(t testing.TB, found outcome) outcome {
	property, _, _ := strings.Cut(found.fault, ":")
	for i := len(s.steps) - 1; i >= 0; i-- {
		shorter := script{s.seed, slices.Delete(slices.Clone(s.steps), i, i+1)}
		if again := shorter.play(t); again.fault != "" && strings.HasPrefix(again.fault, property) {
			s = shorter
			found = again
			i = len(s.steps)
		}
	}
	return found
}

const quickOracleHistories = 3

// TestOracle plays a few histories. Try more with -history.seed and -history.n.
func TestOracle(t *testing.T) {
	playOracle(t, *firstHistory, max(quickOracleHistories, *historyCount))
}

func playOracle(t *testing.T, first, count uint64) { playScripts(t, drawScript, first, count) }

func playScripts(t *testing.T, draw func(seed uint64) script, first, count uint64) {
	t.Parallel()
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := draw(seed)
			found := s.play(t)
			t.Logf("%+v", found.verdicts)
			if found.fault == "" && found.judged == 0 {
				t.Errorf("no answer was ever trusted, after:\n  %s", strings.Join(found.story, "\n  "))
			}
			if found.fault == "" {
				return
			}
			if *shrinkHistories {
				found = s.shrink(t, found)
			}
			t.Errorf("%s\nafter:\n  %s", found.fault, strings.Join(found.story, "\n  "))
		})
	}
}

func modelOf(g *toyfleet.GPU) string { return g.Info().Stack.GPU }

func describeGPUs(gpus []*toyfleet.GPU) string {
	var names []string
	for _, g := range gpus {
		names = append(names, string(g.ID))
	}
	return strings.Join(names, " and ")
}
