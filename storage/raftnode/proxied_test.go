package raftnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// proxiedMember is a real node behind a proxy, which can be stopped and started again.
type proxiedMember struct {
	cfg   Config
	port  *net.TCPListener // stays open, so that no other test gets its number
	proxy *proxy
	node  atomic.Pointer[Node] // nil while it is stopped
}

// proxiedCluster is three members that form a cluster, and perhaps more that wait to be added.
type proxiedCluster struct {
	t        *testing.T
	ctx      context.Context
	members  []*proxiedMember
	trailing uint64 // entries that a member keeps behind a snapshot
	written  int
	restarts int // that members have asked for

	mu     sync.Mutex // guards all below, and lets one call of rule run at a time
	rule   faultRule
	cutOff string // the member that neither sends nor gets anything
}

func newProxiedCluster(t *testing.T, joining int, change func(*Config)) *proxiedCluster {
	t.Helper()
	const forming = 3
	c := &proxiedCluster{t: t, ctx: patient(t), trailing: 2}
	var servers []Server
	for i := range forming + joining {
		port, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = port.Close() })
		m := &proxiedMember{port: port}
		// The heartbeat is slow, so that a busy machine does not change the leader in the middle of a scene.
		m.cfg = Config{ID: fmt.Sprintf("n%d", i+1), DataDir: t.TempDir(), Heartbeat: 2 * time.Second}
		m.cfg.keep.every = 100 * time.Millisecond
		if change != nil {
			change(&m.cfg)
		}
		m.proxy = startProxy(t, m.cfg.ID, port.Addr().String(), &m.node, c.choose)
		servers = append(servers, Server{ID: m.cfg.ID, RaftAddr: m.proxy.addr(), Join: i >= forming})
		c.members = append(c.members, m)
	}
	for _, m := range c.members {
		m.cfg.Servers = servers
		t.Cleanup(func() { c.stop(m) })
		c.start(m)
	}
	return c
}

func (c *proxiedCluster) choose(m message) (fault, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stopped := func(member *proxiedMember) bool { return member.cfg.ID == m.to && member.node.Load() == nil }
	switch {
	case m.from == c.cutOff, m.to == c.cutOff, slices.ContainsFunc(c.members, stopped):
		return dropRequest, 0
	case c.rule == nil:
		return deliver, 0
	}
	return c.rule(m)
}

func (c *proxiedCluster) setRule(rule faultRule) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rule = rule
}

// cut takes a member off the network; "" brings it back.
func (c *proxiedCluster) cut(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cutOff = id
}

// tryStart opens a member's node on a copy of its port.
func (c *proxiedCluster) tryStart(m *proxiedMember) error {
	file, err := m.port.File()
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the listener has its own copy
	cfg := m.cfg
	cfg.Listener, err = net.FileListener(file)
	if err != nil {
		return err
	}
	n, err := Open(cfg)
	if err != nil {
		return err
	}
	m.node.Store(n)
	reload := n.raft.ReloadableConfig()
	reload.TrailingLogs = c.trailing
	return n.raft.ReloadConfig(reload)
}

func (c *proxiedCluster) start(m *proxiedMember) {
	c.t.Helper()
	if err := c.tryStart(m); err != nil {
		c.t.Fatalf("start %s: %v", m.cfg.ID, err)
	}
}

func (c *proxiedCluster) stop(m *proxiedMember) {
	c.t.Helper()
	if n := m.node.Swap(nil); n != nil {
		closeNode(c.t, n)
	}
}

func (c *proxiedCluster) nodes() (running []*Node) {
	for _, m := range c.members {
		if n := m.node.Load(); n != nil {
			running = append(running, n)
		}
	}
	return running
}

// supervise restarts the members that ask for it, as systemd would. Any other end fails the test.
func (c *proxiedCluster) supervise() {
	c.t.Helper()
	for _, m := range c.members {
		n := m.node.Load()
		if n == nil || !n.disk.isBroken() {
			continue
		}
		if !errors.Is(n.disk.why, errRestart) {
			c.t.Fatalf("%s has ended: %v", m.cfg.ID, n.disk.why)
		}
		c.restarts++
		c.stop(m)
		c.start(m)
	}
}

// await waits for a condition that no single event announces.
func (c *proxiedCluster) await(what string, holds func() bool) {
	c.t.Helper()
	ticks := time.Tick(20 * time.Millisecond)
	for c.supervise(); !holds(); c.supervise() {
		select {
		case <-ticks:
		case <-c.ctx.Done():
			for _, n := range c.nodes() {
				c.t.Logf("%s: %+v", n.cfg.ID, n.Stats())
			}
			c.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// onLeader does something on the member that leads and is on the network, until it succeeds.
func (c *proxiedCluster) onLeader(what string, do func(*Node) error) (done *proxiedMember) {
	c.t.Helper()
	c.await(what, func() bool {
		for _, m := range c.members {
			n := m.node.Load()
			leads := n != nil && n.IsLeader() && m.cfg.ID != c.cutOff
			if leads && do(n) == nil {
				done = m
				return true
			}
		}
		return false
	})
	return done
}

func (c *proxiedCluster) leader() *proxiedMember {
	c.t.Helper()
	return c.onLeader("a member leads", func(n *Node) error { return n.Barrier(c.ctx) })
}

// follower returns one of the first three members that does not lead.
func (c *proxiedCluster) follower() *proxiedMember {
	c.t.Helper()
	if c.leader() == c.members[0] {
		return c.members[1]
	}
	return c.members[0]
}

// write adds sweeps, and returns their ids once they are acknowledged.
func (c *proxiedCluster) write(count int) (ids []proto.MatrixID) {
	c.t.Helper()
	for range count {
		c.written++
		id := fmt.Sprintf("s-%d", c.written)
		c.onLeader("a write succeeds", func(n *Node) error {
			_, err := n.Propose(c.ctx, sweep(id, 1))
			return err
		})
		ids = append(ids, proto.MatrixID(id))
	}
	return ids
}

// compact makes every member take a snapshot, so that one that is behind needs it.
func (c *proxiedCluster) compact() {
	for _, n := range c.nodes() {
		_ = n.Snapshot(c.ctx) // raft refuses while the members or the leader change
	}
}

func (c *proxiedCluster) backup() []byte {
	c.t.Helper()
	var file bytes.Buffer
	if err := c.leader().node.Load().View().WriteBackup(&file); err != nil {
		c.t.Fatal(err)
	}
	return file.Bytes()
}

func (c *proxiedCluster) restore(backup []byte) {
	c.t.Helper()
	c.onLeader("a restore succeeds", func(n *Node) error {
		_, err := n.Restore(c.ctx, bytes.NewReader(backup), true)
		return err
	})
}

// deposeDuring cuts the leader off, has it do something that nobody hears of, and leaves it cut off.
func (c *proxiedCluster) deposeDuring(do func(*Node)) *proxiedMember {
	c.t.Helper()
	old := c.leader()
	c.cut(old.cfg.ID)
	do(old.node.Load())
	c.leader()
	return old
}

// writeUnheard fills the log of a leader that is cut off, and returns when that has stepped down.
func writeUnheard(n *Node) {
	const entries = 40
	var futures []raft.Future
	for range entries {
		futures = append(futures, n.raft.Barrier(ioTimeout))
	}
	for _, future := range futures {
		_ = future.Error() // it has no majority
	}
}

// restoreUnheard restores an empty registry on a leader that is cut off. Restore itself would
// notice the cut first, so this is the rest of it.
func restoreUnheard(n *Node) {
	next := registry.New().View().Replacing(n.View(), n.raft.LastIndex()+restoreGap)
	var packed bytes.Buffer
	if err := packSnapshot(&packed, next); err != nil {
		panic(err)
	}
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: next.AppliedIndex, Size: int64(packed.Len())}
	_ = n.raft.Restore(meta, &packed, restoreWait) // it has no majority
}

// agree writes once more, and waits until all members have that and the same state, which it returns.
func (c *proxiedCluster) agree() (state registry.View) {
	c.t.Helper()
	last := c.write(1)[0]
	c.await("all members have the same state", func() bool {
		state = c.nodes()[0].View()
		differs := func(n *Node) bool { return n.View().Hash() != state.Hash() }
		return state.Sweeps[last] != nil && !slices.ContainsFunc(c.nodes(), differs)
	})
	return state
}

// restartAll shows that every member's folder is in order.
func (c *proxiedCluster) restartAll() {
	c.t.Helper()
	for _, m := range c.members {
		c.stop(m)
	}
	for _, m := range c.members {
		c.start(m)
	}
}
