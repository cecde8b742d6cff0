package raftnode

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// contact is what a leader knows of a follower from the calls that it makes
// anyway. Raft itself keeps both numbers to itself.
type contact struct {
	last  time.Time // of the last answer
	term  uint64    // in which match was found
	match uint64    // last entry that is known to be on its disk
	// followed is when the last request was sent whose sender it took for its leader.
	followed time.Time
}

// group is what a node knows of its cluster beside raft.
type group struct {
	raft      atomic.Pointer[raft.Raft] // nil until raft runs
	addresses *addresses
	end       context.CancelFunc // ends maintain
	joined    chan struct{}      // closed when maintain has ended
	reached   atomic.Uint64      // what noteReached has noted
	hashes    hashCache
	unwritten unwritten
	versions  peerVersions
	// goals are what each member that answers should get next; see setGoals. A map is replaced, never changed.
	goals atomic.Pointer[map[raft.ServerID]goal]
	// abilities is nil until OfferAbilities.
	abilities atomic.Pointer[func(context.Context) []string]
	// fingerprint is nil until OfferFingerprint.
	fingerprint atomic.Pointer[func() string]
	// level is when the leader was last known to have applied no more than this node, or nil.
	level atomic.Pointer[time.Time]
	// watching ends with watchForRemoval and watchLevel.
	watching sync.WaitGroup
	// isLeftOut is what noteMembership has found last.
	isLeftOut atomic.Bool
	// othersLeaders is nil until noteLeaders.
	othersLeaders atomic.Pointer[[]string]

	mu       sync.Mutex // guards all below
	clocks   map[string]time.Duration
	contacts map[raft.ServerID]contact
	counts   GroupStats
	applies  map[string]int // the newest command version that a member has said it applies
}

func newGroup(a *addresses, compareEvery time.Duration) *group {
	return &group{addresses: a, joined: make(chan struct{}), contacts: map[raft.ServerID]contact{}, applies: map[string]int{},
		clocks: map[string]time.Duration{}, hashes: hashCache{sum: registry.View.Hashes, keep: compareEvery / 2}}
}

// answered notes an answer of a follower; match is 0 for one that says nothing
// of its log.
func (g *group) answered(id raft.ServerID, term, match uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.contacts[id]
	if c.term != term {
		c.term, c.match = term, 0
	}
	c.last, c.match = time.Now(), max(c.match, match)
	g.contacts[id] = c
}

// followed notes that a member has taken this node for its leader at some time after sent.
func (g *group) followed(id raft.ServerID, sent time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.contacts[id]
	if sent.After(c.followed) {
		c.followed = sent
	}
	g.contacts[id] = c
}

func (g *group) contact(id raft.ServerID) contact {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.contacts[id]
}

// forget drops what was known of servers that are no members any more.
func (g *group) forget(members []raft.Server) {
	gone := func(id raft.ServerID) bool {
		return !slices.ContainsFunc(members, func(s raft.Server) bool { return s.ID == id })
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.contacts, func(id raft.ServerID, _ contact) bool { return gone(id) })
	maps.DeleteFunc(g.applies, func(id string, _ int) bool { return gone(raft.ServerID(id)) })
}

func (g *group) says(id string, applies int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.applies[id] = applies
}

// Applies is, for each member that has been asked, the newest command version of
// its build as it said itself. A leader asks all of them when it begins to lead
// and with every comparison after; its own is always there.
func (n *Node) Applies() map[string]int {
	n.group.mu.Lock()
	defer n.group.mu.Unlock()
	out := maps.Clone(n.group.applies)
	out[n.cfg.ID] = n.cfg.applies()
	return out
}

func (g *group) count(change func(*GroupStats)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.counts)
}

func (g *group) stats() GroupStats {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts
}

// GroupStats counts what a leader has seen and done; a follower's are of when it
// led.
type GroupStats struct {
	// Silent is how many members have not answered for longer than a leader
	// waits, or do not answer a node that knows no leader; 0 on one that follows.
	// Differing is how many had another state at the same entry, an alarm; 0 on a
	// node that does not lead.
	Silent, Differing int
	// Compared counts states that were compared, Promoted members that were
	// given a vote, Removed dead ones that were removed.
	Compared, Promoted, Removed uint64
}

// watchedTransport notes who answers, and how far their logs are.
type watchedTransport struct {
	*raft.NetworkTransport
	group *group
}

// AppendEntries sends entries, or a heartbeat, which has none and no place.
func (w watchedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, in *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := w.NetworkTransport.AppendEntries(id, to, in, out)
	if err == nil && out.Term <= in.Term {
		w.group.followed(id, sent)
	}
	if err == nil {
		match := uint64(0)
		if out.Success {
			match = lastIndexOf(in)
		}
		w.group.answered(id, in.Term, match)
	}
	return err
}
