//go:build long

package raftnode

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/proto"
)

// Fault: single messages between members are dropped, delayed and repeated during snapshots, joins, restores
// and changes of leader. Members lose their logs, and leaders fall silent in mid-snapshot.
// Then: all members end with the same state, which has all that was acknowledged.
func TestLossyNetwork(t *testing.T) { runLossySeeds(t, 3) }

// runLossySeeds runs one history for each of some seeds, the first of which is RAPID_SEED. A seed fixes the
// steps and the sequence of faults. Which message each fault hits also depends on timing.
func runLossySeeds(t *testing.T, count uint64) {
	first, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // 0 if it is not set
	// A history mostly waits, so more of them run at once than t.Parallel would allow.
	const atOnce = 8
	slots := make(chan struct{}, atOnce)
	var running sync.WaitGroup
	for seed := first; seed < first+count; seed++ {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runLossyHistory(t, seed) })
		})
	}
	running.Wait()
}

// randomFaults hits a third of the messages that change something, and few of the many that do not.
func randomFaults(random *rand.Rand, counts map[fault]int) faultRule {
	const longestPause = 500 * time.Millisecond // more than a heartbeat, so that some outlive their term
	faults := []fault{dropRequest, dropReply, delay, arriveLate, repeat}
	return func(m message) (fault, time.Duration) {
		chance := 0.05
		if m.hasEntries() || m.isSnapshot() {
			chance = 0.33
		}
		if random.Float64() >= chance {
			return deliver, 0
		}
		chosen := faults[random.IntN(len(faults))]
		counts[chosen]++
		pause := time.Duration(random.Int64N(int64(longestPause)))
		if chosen == delay {
			pause /= 5 // all that follow wait too
		}
		return chosen, pause
	}
}

// lossyHistory is a cluster, and what its clients have been told.
type lossyHistory struct {
	*proxiedCluster
	random       *rand.Rand
	faults       faultRule
	acknowledged []proto.MatrixID
}

func runLossyHistory(t *testing.T, seed uint64) {
	c := newProxiedCluster(t, 1, func(cfg *Config) { cfg.Heartbeat = 400 * time.Millisecond })
	h := &lossyHistory{proxiedCluster: c, random: rand.New(rand.NewPCG(seed, 0))}
	counts := map[fault]int{}
	h.faults = randomFaults(rand.New(rand.NewPCG(seed, 1)), counts)
	h.setRule(h.faults)
	steps := []func(){
		h.join, h.restoreBackup, h.transfer, h.restartLeader, h.leaveFollowerBehind, h.deposeLeader,
		h.loseLog, h.silenceLeader,
	}
	for _, i := range h.random.Perm(len(steps)) {
		h.writeSome()
		if h.random.IntN(2) == 0 {
			h.compact()
		}
		steps[i]()
	}
	h.check() // with the faults still on
	h.setRule(nil)
	h.restartAll()
	h.check()
	t.Logf("%d requests and %d replies dropped, %d delayed, %d late, %d repeated; %d restarts asked for",
		counts[dropRequest], counts[dropReply], counts[delay], counts[arriveLate], counts[repeat], h.restarts)
}

func (h *lossyHistory) writeSome() {
	h.acknowledged = append(h.acknowledged, h.write(1+h.random.IntN(4))...)
}

func (h *lossyHistory) check() {
	state := h.agree()
	for _, id := range h.acknowledged {
		if state.Sweeps[id] == nil {
			h.t.Errorf("%s was acknowledged, and is lost", id)
		}
	}
}

func (h *lossyHistory) join() {
	newcomer := h.members[len(h.members)-1].cfg.own()
	h.onLeader("a member joins", func(n *Node) error { return n.Add(h.ctx, newcomer) })
}

func (h *lossyHistory) restoreBackup() {
	backup := h.backup()
	undone := h.write(1)[0]
	h.restore(backup)
	if h.leader().node.Load().View().Sweeps[undone] != nil {
		h.t.Errorf("the restore was acknowledged, but %s is still there", undone)
	}
}

func (h *lossyHistory) transfer() {
	_ = h.leader().node.Load().Transfer(h.ctx) // a lost message may make it fail
}

func (h *lossyHistory) restartLeader() {
	old := h.leader()
	h.stop(old)
	h.writeSome()
	h.start(old)
}

func (h *lossyHistory) leaveFollowerBehind() {
	h.cut(h.follower().cfg.ID)
	h.writeSome()
	h.writeSome()
	h.compact()
	h.cut("")
}

func (h *lossyHistory) deposeLeader() {
	unheard := []func(*Node){writeUnheard, restoreUnheard}
	h.deposeDuring(unheard[h.random.IntN(len(unheard))])
	h.writeSome()
	if h.random.IntN(2) == 0 {
		h.compact()
	}
	h.cut("")
}

// silenceLeader has the leader fall silent while it sends a snapshot. The others must go on without it.
func (h *lossyHistory) silenceLeader() {
	h.awaitFounders() // so that the others are a majority
	h.deposeDuring(func(leader *Node) {
		for _, m := range h.members {
			if m.cfg.ID != leader.cfg.ID {
				startEndlessSnapshot(leader, m)
			}
		}
	})
	h.writeSome()
	h.cut("")
}

// loseLog takes its log or its whole folder from a member that has acknowledged writes which another one lacks.
// The leader is then away for some elections.
func (h *lossyHistory) loseLog() {
	h.awaitFounders() // two members without a log may lose writes
	leader := h.leader()
	followers := slices.DeleteFunc(slices.Clone(h.members[:3]), func(m *proxiedMember) bool { return m == leader })
	victim := followers[0]
	lagging := followers[1]
	h.await("the member has a snapshot", func() bool { return victim.node.Load().Snapshot(h.ctx) == nil })
	h.withholdEntries(lagging)
	h.writeSome()
	h.stop(victim)
	h.withholdEntries(lagging, victim)
	losses := []func(*testing.T, *proxiedMember){clearEntries, emptyFolder}
	losses[h.random.IntN(len(losses))](h.t, victim)
	h.await("the member starts", func() bool { return h.tryStart(victim) == nil })
	h.cut(leader.cfg.ID)
	h.awaitElections(leader)
	h.cut("")
	h.awaitFounders()
}

// awaitFounders waits until the first three members have all that was written.
func (h *lossyHistory) awaitFounders() {
	h.writeSome()
	last := h.acknowledged[len(h.acknowledged)-1]
	lacksIt := func(m *proxiedMember) bool { return m.node.Load().View().Sweeps[last] == nil }
	h.await("the founders have caught up", func() bool { return !slices.ContainsFunc(h.members[:3], lacksIt) })
}

// withholdEntries lets no entries and snapshots reach some members, on top of the random faults.
func (h *lossyHistory) withholdEntries(members ...*proxiedMember) {
	h.setRule(func(m message) (fault, time.Duration) {
		isWithheld := slices.ContainsFunc(members, func(member *proxiedMember) bool { return member.cfg.ID == m.to })
		if isWithheld && (m.hasEntries() || m.isSnapshot()) {
			return dropRequest, 0
		}
		return h.faults(m)
	})
}

// awaitElections goes back to the random faults alone, and waits until the members other than away have a leader,
// or have tried for one several times.
func (h *lossyHistory) awaitElections(away *proxiedMember) {
	const tries = 4
	var asked atomic.Int32
	h.setRule(func(m message) (fault, time.Duration) {
		if _, isPreVote := m.request.(*raft.RequestPreVoteRequest); isPreVote {
			asked.Add(1)
		}
		return h.faults(m)
	})
	leads := func(n *Node) bool { return n.cfg.ID != away.cfg.ID && n.IsLeader() }
	h.await("the others hold elections", func() bool {
		return asked.Load() >= tries || slices.ContainsFunc(h.nodes(), leads)
	})
}
