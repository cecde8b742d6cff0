package fleetsim

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var gpuHistories = flag.Int("gpus", 2, "how many histories TestGPUHistories plays")

// agentOrders are what coordinators have told an agent beside the work queue.
type agentOrders struct {
	// direct are the runs of its check that wait, and taken those that this process has begun.
	direct     []proto.Task
	taken      map[run]bool
	asideUntil time.Duration
}

// oddity is by how much a card differs from the others.
type oddity struct{ ecc, context, display proto.Bytes }

// upkeep is the second part of a GPU history, in which a card goes odd and an operator checks, measures again and retracts.
// The checker's books do not follow results that are taken back, so it has promises of its own.
type upkeep struct {
	odd *agent
	// made are the different runs of each check, by its agent and fence.
	made map[string]map[proto.TaskID]bool
	// busy counts the operator's requests that have no answer yet.
	busy int
	upkeepCounts
}

type upkeepCounts struct{ Checks, Incomplete, LeadersLost, Named, Rerun, Retracted int }

// hearOrders takes direct runs, and the order to leave the queue to others.
func (a *agent) hearOrders(c proto.Control) {
	if a.upkeep == nil { // only the histories of GPUs play checks, and in the others those time out
		return
	}
	for _, d := range c.Runs {
		isSame := func(t proto.Task) bool { return t.ID == d.Task.ID && t.Fence == d.Task.Fence }
		if slices.Contains(d.Agents, a.id) && !a.taken[run{d.Task.ID, d.Task.Fence}] && !slices.ContainsFunc(a.direct, isSame) {
			a.direct = append(a.direct, d.Task)
			a.nudge()
		}
	}
	if slices.ContainsFunc(c.SetAside, func(o proto.SetAside) bool { return o.Agent == a.id }) {
		a.asideUntil = a.now + proto.SetAsideFor
	}
}

// followOrders reports whether the agent has something else to do than to pull a task.
func (a *agent) followOrders() bool {
	switch {
	case len(a.direct) > 0:
		m := &message{task: a.direct[0]} // it is in no queue, so acking it does nothing
		a.direct, a.held = a.direct[1:], m
		a.taken[run{m.task.ID, m.task.Fence}] = true
		check := fmt.Sprint(a.id, " under fence ", m.task.Fence, ", after ", a.check.books.Restores, " restores,") // a restore takes runs back
		if a.upkeep.made[check] == nil {
			a.upkeep.made[check] = map[proto.TaskID]bool{}
		}
		if a.upkeep.made[check][m.task.ID] = true; len(a.upkeep.made[check]) > 6 {
			a.check.fail("waste", "the check of "+check+" makes more than six runs")
		}
		a.work(m)
	case a.asideUntil > a.now:
		a.idle = true
		a.later(a.asideUntil-a.now, a.nudge)
	default:
		return false
	}
	return true
}

// apply changes a run's meters to those of an odd card.
func (o oddity) apply(m *proto.Meters) {
	if m.ProcessPeak != nil {
		m.ProcessPeak, m.DeviceTotal, m.DeviceFreeBefore = new(*m.ProcessPeak+o.context), new(cardTotal-o.ecc), new(cardTotal-o.ecc-o.display)
	}
}

// checkUpkeep holds one entry to the promises.
func (s *sim) checkUpkeep(before, after registry.View, p *proposal) {
	if err := after.Whole(); err != nil {
		s.check.fail("snapshot", err.Error())
	}
	if c := p.cmd.SetCoefficients; c != nil {
		s.town.learnChecks(c.Checks)
	}
	if r := p.cmd.Retract; r != nil && p.reply.Accepted {
		s.upkeep.Rerun, s.upkeep.Retracted = s.upkeep.Rerun+len(r.Rerun), s.upkeep.Retracted+len(r.Cells)
	}
	for id, m := range inventory.Judge(after) {
		// A tie, or a result that the odd GPU left behind, can name another GPU, but nothing may come of that.
		if id != s.upkeep.odd.id && (m.SetAside || m.Verdict == proto.GPUDiffers && !s.restsOnOddGPU(after)) {
			s.check.fail("truth", fmt.Sprintf("%s is named, and only %s is odd: %s", id, s.upkeep.odd.id, m.Why))
		}
		if gpu, was := after.Inventory.GPUs[id], before.Inventory.GPUs[id]; was != nil && was.Check.IsRunning() && !gpu.Check.IsRunning() && len(gpu.Check.Cells) > 0 {
			s.upkeep.Checks++
			s.upkeep.Incomplete += pick(gpu.Check.Problem != "", 1)
		}
	}
}

// restsOnOddGPU reports whether a result in force has a run that the odd GPU made while it had too little memory.
func (s *sim) restsOnOddGPU(v registry.View) bool {
	for _, r := range v.Records.All() {
		if slices.ContainsFunc(r.InForce().Runs, func(run registry.Run) bool { return run.Card.Total != cardTotal }) {
			return true
		}
	}
	return false
}

// ask repeats an operator's request until a leader has answered it.
func (s *sim) ask(after time.Duration, request func(*coordinator.Coordinator) error) {
	s.upkeep.busy++
	s.after(after, func() {
		err, n := errNoQueue, s.cluster.leader
		done := func() {
			if s.upkeep.busy--; err != nil && !errors.As(err, new(*coordinator.RefusedError)) {
				s.ask(time.Second, request)
			}
		}
		if n == nil {
			done()
			return
		}
		s.start(s.root, func() { err = request(n.service) }, done)
	})
}

func (s *sim) checkAll(c *coordinator.Coordinator) error {
	var ids []proto.AgentID
	for _, a := range s.queue.present() {
		ids = append(ids, a.ID)
	}
	return c.CheckGPUs(s.root, ids)
}

func (s *sim) isChecking() bool {
	for _, gpu := range s.view().Inventory.GPUs {
		if gpu.Check.IsRunning() {
			return true
		}
	}
	return false
}

// isDisturbed reports whether a fault still holds the agent. Some cards are lost for good, which does not count.
func (a *agent) isDisturbed() bool {
	return a.lost < a.now+night && (a.down || a.draining() || max(a.lost, a.wrong, a.frozen) > a.now || a.stack != a.home)
}

// rest plays until the faults are over and nothing has been in work for a minute.
func (s *sim) rest() {
	inWork := func() bool {
		for _, r := range s.view().Records.All() {
			if r.Settled == nil {
				return true
			}
		}
		return s.now < s.trouble.until || s.upkeep.busy > 0 || s.isChecking() || s.isTesting() || slices.ContainsFunc(s.agents, (*agent).isDisturbed)
	}
	for limit, quiet := max(s.now, s.trouble.until)+patience, s.now; s.check.first == nil && s.now < quiet+time.Minute; {
		for next := s.now + auditEvery; s.now < next && s.step(); {
			continue
		}
		if inWork() {
			quiet = s.now
		}
		if s.now > limit {
			s.check.fail("lost", fmt.Sprintf("a check runs: %t; %s", s.isChecking(), s.unsettled()))
		}
	}
}

// playUpkeep plays the second part. A leader dies soon after the check has begun, beside whatever faults are drawn.
func (s *sim) playUpkeep(faults []Fault) {
	size, first := proto.Bytes(17+s.dice.of("odd").IntN(900))*proto.MiB, s.town.sweeps[0].AddSweep
	s.upkeep = &upkeep{odd: one(s.dice.of("odd"), s.agents...), made: map[string]map[proto.TaskID]bool{}}
	s.upkeep.odd.odd = one(s.dice.of("odd"), oddity{ecc: size}, oddity{context: size}, oddity{display: size})
	s.note("%s goes odd: %+v", s.upkeep.odd.id, s.upkeep.odd.odd)
	s.trouble = drawTrouble(s.dice, faults)
	s.plague()
	lasts := s.trouble.until
	s.trouble.until += s.now
	checked := s.dice.between("upkeep", 0, lasts/2)
	s.ask(checked, s.checkAll)
	s.after(checked+s.dice.between("upkeep", 0, 15*time.Second), func() {
		if n := s.cluster.leader; n != nil && len(s.cluster.alive()) == len(s.cluster.nodes) {
			s.upkeep.LeadersLost += pick(s.isChecking(), 1)
			n.crash(10 * time.Second)
		}
	})
	again := first
	again.ID, again.Remeasure = "remeasured", true
	s.after(s.dice.between("upkeep", 0, lasts), func() { s.submit(registry.Command{AddSweep: &again}) })
	s.ask(s.dice.between("upkeep", 0, lasts), func(c *coordinator.Coordinator) error {
		_, err := c.Retract(s.root, coordinator.RetractRequest{Sweep: first.ID, Cells: []proto.CellID{first.Cells[0].ID()}})
		return err
	})
	s.rest()
	s.ask(0, s.checkAll)
	s.rest()
	if s.check.first == nil {
		s.checkUpkeepEnd(s.view())
	}
}

// checkUpkeepEnd looks at the verdicts of a check that nothing disturbed, and at what the results rest on.
func (s *sim) checkUpkeepEnd(v registry.View) {
	odd, verdicts := s.upkeep.odd, inventory.Judge(v)
	for _, a := range s.agents {
		m, check := verdicts[a.id], v.Inventory.GPUs[a.id].Check
		peers := slices.DeleteFunc(slices.Clone(s.agents), func(other *agent) bool { return other.stack != a.stack })
		switch {
		case a.lost > s.now || len(check.Cells) == 0 || len(peers) < 3:
		case a == odd && m.SetAside:
			s.upkeep.Named++
		case a == odd || m.Verdict != proto.GPUGood:
			s.check.fail("truth", fmt.Sprintf("at the end %s is %s, and %s is odd: %s", a.id, m.Verdict, odd.id, m.Why))
		}
	}
	for key, r := range v.Records.All() {
		if state := r.State(); state == proto.CellCertified || state == proto.CellBisected || state == proto.CellAdaptive {
			if err := s.town.truths[key].edgeAt(r.Settled.Boundary.Boundary, r.Search); err != nil {
				s.check.fail("truth", fmt.Sprintf("cell %s: %v", r.Cell, err))
			}
		}
		run := r.Recording()
		if run == nil || run.Agent != odd.id || s.upkeep.Named == 0 || r.Cell.Driver != odd.stack.Driver || r.State() == proto.CellCancelled {
			continue
		}
		if outside, _ := run.Meters.OutsideAllocator(); outside != s.town.truths[key].beside || run.Meters.DeviceFreeBefore != nil && *run.Meters.DeviceFreeBefore != cardTotal {
			s.check.fail("disturbed", fmt.Sprintf("cell %s still rests on a recording of the odd GPU", r.Cell))
		}
	}
	for _, n := range s.cluster.alive() {
		n.catchUp(uint64(len(s.cluster.log)))
		n.compare()
	}
}

// runGPUHistory sweeps a town without faults, and then plays its upkeep.
func runGPUHistory(ctx context.Context, cfg Config) (*sim, error) {
	quiet := cfg
	quiet.Faults = nil
	s, err := newSim(ctx, quiet, drawTown(newDice(cfg.Seed), 6), size{nodes: 3, agents: 4})
	if err != nil {
		return nil, err
	}
	defer s.kernel.end()
	if s.sweep(); s.check.first == nil {
		s.playUpkeep(cfg.Faults)
	}
	return s, nil
}

// TestGPUHistories plays fleets with an odd GPU, whose leader dies during a check. Every check ends within six
// runs, only the odd GPU is named, and in the end no result rests on it.
func TestGPUHistories(t *testing.T) { playGPUHistories(t, *gpuHistories) }

func playGPUHistories(t *testing.T, n int) {
	faults, err := ParseFaults(*faultsFlag)
	if err != nil {
		t.Fatal(err)
	}
	var sum upkeepCounts
	for seed := *seedFlag; seed < *seedFlag+uint64(n); seed++ {
		s, err := runGPUHistory(t.Context(), Config{Seed: seed, Faults: faults, Story: n == 1})
		if err != nil {
			t.Fatal(err)
		}
		if s.check.first != nil {
			t.Errorf("seed %d: %s\nfor its story, add -run GPUHistories -seed %[1]d -gpus 1\n%[3]s", seed, s.check.first, strings.Join(s.story.lines, "\n"))
			continue
		}
		u := s.upkeep
		sum = upkeepCounts{sum.Checks + u.Checks, sum.Incomplete + u.Incomplete, sum.LeadersLost + u.LeadersLost, sum.Named + u.Named, sum.Rerun + u.Rerun, sum.Retracted + u.Retracted}
	}
	t.Logf("%d histories: %+v", n, sum)
	if n >= 20 && min(sum.LeadersLost, sum.Named, sum.Rerun, sum.Retracted) == 0 {
		t.Error("the histories leave out something that they are there for")
	}
}
