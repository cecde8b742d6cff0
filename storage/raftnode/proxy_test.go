package raftnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// fault is what a proxy does to one message.
type fault int

const (
	deliver     fault = iota
	dropRequest       // the member never gets it
	dropReply         // the member gets it, and the sender an error
	delay             // the sender waits longer
	arriveLate        // the sender gets an error, and the member gets it after later ones
	repeat            // the member gets it now, and again after later ones
)

// message is one request on its way from one member to another.
type message struct {
	from, to string
	request  any
	state    []byte // of a snapshot
}

func (m message) isSnapshot() bool {
	_, is := m.request.(*raft.InstallSnapshotRequest)
	return is
}

func (m message) hasEntries() bool {
	request, is := m.request.(*raft.AppendEntriesRequest)
	return is && len(request.Entries) > 0
}

// faultRule chooses the fault of a message, and for how long the message is held back.
type faultRule func(message) (fault, time.Duration)

var errLost = errors.New("the proxy lost the message")

// proxy stands before the raft port of one member, and decodes and forwards each message by itself.
type proxy struct {
	id        string
	target    raft.ServerAddress
	stream    *stream
	transport *raft.NetworkTransport
	rule      faultRule
	running   sync.WaitGroup
}

// startProxy returns a proxy that is closed at the end of the test. Questions for the member's
// status are not raft's, and go to the node that it points to.
func startProxy(t *testing.T, id, target string, node *atomic.Pointer[Node], rule faultRule) *proxy {
	t.Helper()
	s, err := listen(Config{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	status := func(ctx context.Context, q statusRequest) nodeStatus {
		n := node.Load()
		if n == nil {
			return nodeStatus{}
		}
		return n.status(ctx, q)
	}
	s.status.Store(&status)
	transport := raft.NewNetworkTransportWithLogger(s, 3, ioTimeout, newLogger(nil))
	p := &proxy{id: id, target: raft.ServerAddress(target), stream: s, transport: transport, rule: rule}
	p.running.Go(p.serve)
	t.Cleanup(func() {
		_ = transport.Close() // it never fails
		p.running.Wait()
	})
	return p
}

func (p *proxy) addr() string { return p.stream.Addr().String() }

func (p *proxy) serve() {
	for {
		select {
		case rpc := <-p.transport.Consumer():
			p.running.Go(func() { rpc.Respond(p.handle(rpc)) })
		case <-p.stream.ctx.Done():
			return
		}
	}
}

func (p *proxy) handle(rpc raft.RPC) (any, error) {
	sender := rpc.Command.(raft.WithRPCHeader).GetRPCHeader().ID
	m := message{from: string(sender), to: p.id, request: rpc.Command}
	if rpc.Reader != nil {
		state, err := io.ReadAll(rpc.Reader)
		if err != nil {
			return nil, err
		}
		m.state = state
	}
	chosen, pause := p.rule(m)
	forwardLater := func() { _, _ = p.forwardAfter(pause, m) } // nobody waits for the reply
	switch chosen {
	case dropRequest:
		return nil, errLost
	case dropReply:
		_, _ = p.forward(m)
		return nil, errLost
	case delay:
		return p.forwardAfter(pause, m)
	case arriveLate:
		p.running.Go(forwardLater)
		return nil, errLost
	case repeat:
		p.running.Go(forwardLater)
	}
	return p.forward(m)
}

func (p *proxy) forwardAfter(pause time.Duration, m message) (any, error) {
	select {
	case <-time.After(pause):
		return p.forward(m)
	case <-p.stream.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (p *proxy) forward(m message) (any, error) {
	id := raft.ServerID(p.id)
	switch request := m.request.(type) {
	case *raft.AppendEntriesRequest:
		response := &raft.AppendEntriesResponse{}
		return response, p.transport.AppendEntries(id, p.target, request, response)
	case *raft.InstallSnapshotRequest:
		response := &raft.InstallSnapshotResponse{}
		return response, p.transport.InstallSnapshot(id, p.target, request, response, bytes.NewReader(m.state))
	case *raft.RequestVoteRequest:
		response := &raft.RequestVoteResponse{}
		return response, p.transport.RequestVote(id, p.target, request, response)
	case *raft.RequestPreVoteRequest:
		response := &raft.RequestPreVoteResponse{}
		return response, p.transport.RequestPreVote(id, p.target, request, response)
	case *raft.TimeoutNowRequest:
		response := &raft.TimeoutNowResponse{}
		return response, p.transport.TimeoutNow(id, p.target, request, response)
	}
	return nil, fmt.Errorf("the proxy does not know %T", m.request)
}
