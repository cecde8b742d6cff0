package natsq

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
)

// judgeQueue makes findings of what each configured server shows, and of the server that this process uses.
func judgeQueue(servers []serverState, inUse serverState, wantCopies int) []health.Finding {
	streams := pickBestViews(append([]serverState{inUse}, servers...))
	down := lists.Keep(servers, func(s serverState) bool { return s.err != nil })
	if len(down) == len(servers) && !slices.ContainsFunc(streams, streamState.hasLeader) {
		cause := servers[0].err
		if errors.Is(cause, ErrCredentials) || errors.Is(cause, ErrUntrusted) {
			return []health.Finding{health.QueueRefusal(cause)}
		}
		return []health.Finding{health.QueueFailure(cause)}
	}
	return health.Merge(
		judgeJetStreamOff(servers, streams),
		lists.Map(down, func(s serverState) health.Finding { return health.QueueServerFailure(s.url, s.err) }),
		judgeVersions(servers),
		judgeStreams(streams, len(down), wantCopies),
		judgePeers(servers, listSilentPeers(streams)),
		judgeServerInUse(inUse, listSilentPeers(streams)),
	)
}

// pickBestViews returns for each stream what a server says that has its leader. One that is cut off from the others
// answers too, but calls all of them silent.
func pickBestViews(servers []serverState) (best []streamState) {
	for _, s := range servers {
		for i, view := range s.streams {
			switch {
			case i == len(best):
				best = append(best, view)
			case view.rank() > best[i].rank():
				best[i] = view
			}
		}
	}
	return best
}

// rank orders the views of one stream by how much they tell.
func (s streamState) rank() int {
	switch {
	case s.hasLeader():
		return 3
	case s.lacksLeader():
		return 1
	case s.isAnswer(): // a refusal, which only a server with a leader gives
		return 2
	}
	return 0
}

func (s streamState) isAnswer() bool { return !errors.Is(s.err, ErrNoAnswer) }

// hasLeader does not count a leader that has lost its majority, and has yet to step down.
func (s streamState) hasLeader() bool {
	if s.err != nil {
		return false
	}
	cluster := s.info.Cluster
	return cluster == nil || (cluster.Leader != "" && 2*len(s.silentPeers()) <= len(cluster.Replicas))
}

func (s streamState) lacksLeader() bool {
	return errors.Is(s.err, queue.ErrNoLeader) || (s.err == nil && !s.hasLeader())
}

// isCopying reports whether NATS is still making a stream's copies.
func (s streamState) isCopying() bool {
	return s.info.Cluster.Desired != nil || len(s.info.Cluster.Replicas)+1 < s.info.Config.Replicas
}

// silentPeers returns the servers with a copy of the stream that its leader does not hear from.
func (s streamState) silentPeers() (names []string) {
	if s.info.Cluster == nil {
		return nil
	}
	for _, peer := range s.info.Cluster.Replicas {
		// NATS takes minutes to call a killed server offline. Active is 0 if the leader has never heard from it.
		isUnheard := peer.Active == 0 && !peer.Current && !s.isCopying()
		if peer.Offline || peer.Active > requestLimit || isUnheard {
			names = append(names, peer.Name)
		}
	}
	return names
}

func (s streamState) hasCopyOn(server string) bool {
	if s.info == nil || s.info.Cluster == nil {
		return false
	}
	return slices.ContainsFunc(s.info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == server })
}

// listSilentPeers returns each server that the leader of any stream does not hear from.
func listSilentPeers(streams []streamState) (names []string) {
	for _, s := range lists.Keep(streams, streamState.hasLeader) {
		for _, name := range s.silentPeers() {
			names = lists.AddNew(names, name)
		}
	}
	return names
}

func judgeVersions(servers []serverState) (found []health.Finding) {
	for _, s := range servers {
		if oldServer.MatchString(s.version) {
			message := s.url + " is nats-server " + s.version
			found = append(found, health.New(health.QueueWeak, s.url, message, "upgrade it to 2.12 or later"))
		}
	}
	return found
}

// judgeStreams reports the streams that have no leader or too few copies, given how many servers do not answer.
func judgeStreams(streams []streamState, serversDown, wantCopies int) (found []health.Finding) {
	hasSilentPeers := len(listSilentPeers(streams)) > 0
	for _, s := range streams {
		switch {
		case s.lacksLeader() && serversDown > 0:
			found = append(found, health.QueueWithoutLeader("start the NATS servers that do not answer"))
		case s.lacksLeader():
			found = append(found, health.QueueWithoutLeader(statustext.CheckQueueMajority))
		case !s.isAnswer(): // its servers have findings of their own
		case s.err != nil:
			f := health.New(health.QueueWeak, "streams", "cannot look at the NATS streams", "see the server's log")
			found = append(found, f.Because(s.err.Error()))
		case s.info.Cluster == nil || s.info.Config.Replicas < wantCopies:
			message := fmt.Sprintf("the NATS streams have %d of %d copies", s.info.Config.Replicas, wantCopies)
			advice := fmt.Sprintf("run %d NATS servers, or correct queue.replicas", wantCopies)
			found = append(found, health.New(health.QueueWeak, "copies", message, advice))
		case s.isCopying() && !hasSilentPeers:
			const message = "NATS is still copying the streams"
			const advice = "check again before you stop a server"
			found = append(found, health.New(health.QueueWeak, "copies", message, advice))
		}
	}
	return found
}

// judgePeers reports the silent peers, unless they have a finding as servers that do not answer.
func judgePeers(servers []serverState, silent []string) (found []health.Finding) {
	var unknown []string
	for _, name := range silent {
		if !slices.ContainsFunc(servers, func(s serverState) bool { return s.err == nil && s.name == name }) {
			unknown = append(unknown, name)
			continue
		}
		message := "the NATS server " + name + " answers clients, but its peers do not hear from it"
		const advice = "check its routes; restart it if it logs a write error"
		found = append(found, health.New(health.QueueWeak, name, message, advice))
	}
	// Streams know servers by name, and the configuration by address. The remaining ones are taken
	// for those that do not answer, unless there are more of them.
	if len(unknown) <= len(lists.Keep(servers, func(s serverState) bool { return s.err != nil })) {
		return found
	}
	for _, name := range unknown {
		message := "the other NATS servers do not hear from " + name
		found = append(found, health.New(health.QueueWeak, name, message, "check that it runs, and its routes to them"))
	}
	return found
}

// judgeServerInUse reports that this process is connected to a server without a leader, whatever the others have.
func judgeServerInUse(inUse serverState, silent []string) []health.Finding {
	switch {
	case !slices.ContainsFunc(inUse.streams, streamState.lacksLeader):
		return nil
	case slices.Contains(silent, inUse.name):
		return []health.Finding{health.SilentQueueServerInUse(inUse.name)}
	}
	return []health.Finding{health.QueueWithoutLeader(statustext.CheckQueueMajority)}
}

// judgeJetStreamOff reports the servers that run without JetStream, if the streams miss them. A cluster may also
// have such servers on purpose.
func judgeJetStreamOff(servers []serverState, streams []streamState) (found []health.Finding) {
	off := lists.Keep(servers, func(s serverState) bool { return s.isOff })
	if len(off) == 0 {
		return nil
	}
	anyIsOn := slices.ContainsFunc(servers, func(s serverState) bool { return s.err == nil && !s.isOff })
	anyWorks := slices.ContainsFunc(streams, streamState.hasLeader)
	if slices.ContainsFunc(streams, streamState.lacksLeader) || (!anyIsOn && !anyWorks) {
		urls := statustext.ListNames(lists.Map(off, func(s serverState) string { return s.url }))
		message := "NATS has turned JetStream off on " + urls + ", so sweeps wait"
		const advice = "their logs say why; if a disk is full, free space, then restart them"
		return []health.Finding{health.New(health.QueueDown, "", message, advice)}
	}
	for _, s := range off {
		if slices.ContainsFunc(streams, func(stream streamState) bool { return stream.hasCopyOn(s.name) }) {
			message := "the NATS server " + s.url + " has turned JetStream off"
			const advice = "its log says why; if its disk is full, free space, then restart it"
			found = append(found, health.New(health.QueueWeak, s.name, message, advice))
		}
	}
	return found
}
