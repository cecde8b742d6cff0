package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

// Most faults show while two matrices sweep one job and torch changes under them. A usual history seldom gets there,
// so a short one consists of nothing else.

var (
	addJump     = &action{trust: endsTrust, do: (*oracle).addJump}
	submitRival = &action{operation: "submit", do: (*oracle).submitRival}
)

// drawShortScript returns a history with a first matrix, and then in any order a second one, a change of torch, and
// one or two steps that measure something again or change torch once more.
func drawShortScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 139))
	further := []*action{submitAgain, submitAgain, remeasureOutdated, remeasureOutdated, submitRival, changeTorch}
	actions := []*action{submitRival, changeTorch}
	for range 1 + random.IntN(2) {
		actions = append(actions, further[random.IntN(len(further))])
	}
	random.Shuffle(len(actions), func(i, j int) { actions[i], actions[j] = actions[j], actions[i] })

	s := script{seed: seed, steps: []scriptStep{{addJump, random.Uint64(), 0}}}
	rounds := []int{0, 1, 2, 3, 5, untilAtRest, untilAtRest, untilAtRest}
	for _, a := range slices.Insert(actions, 0, submitRival) {
		s.steps = append(s.steps, scriptStep{a, random.Uint64(), rounds[random.IntN(len(rounds))]})
	}
	return s
}

// addJump gives a jump to half of the jobs that have none.
func (o *oracle) addJump() string {
	if o.Toy.Jump != (toyfleet.Jump{}) || o.choice.IntN(2) == 0 {
		return ""
	}
	o.Toy.Jump = pick(o, oracleJumps...)
	return fmt.Sprint("its memory ", o.Toy.Jump)
}

// submitRival submits a new matrix that shares the memory model of the others, and wants check runs.
func (o *oracle) submitRival() string {
	m := o.drawMatrix()
	m.env = pick(o, nil, nil, nil, nil, expandable)
	m.kind = pick(o, proto.QuotaAllocator, proto.QuotaAllocator, proto.QuotaProcess)
	m.checks = pick(o, proto.DefaultChecks, 4)
	o.submitFile(m, false, false)
	return ""
}

// TestOracleWithShortHistories takes the same flags as TestOracle.
func TestOracleWithShortHistories(t *testing.T) {
	playScripts(t, drawShortScript, *firstHistory, max(quickOracleHistories, *historyCount))
}
