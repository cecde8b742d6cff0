package natsq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// markerTTL is how long the bucket keeps the marker of a key that expired. The
// server needs one to allow a time to live per key, in whole seconds.
const markerTTL = time.Second

func (q *Queue) ensurePresence(ctx context.Context) error {
	kv, err := q.js.KeyValue(ctx, PresenceBucket)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		err = q.createReplicated(func(replicas int) (err error) {
			kv, err = q.js.CreateKeyValue(ctx, jetstream.KeyValueConfig{
				Bucket: PresenceBucket, Description: "agents that are alive", History: 1,
				LimitMarkerTTL: markerTTL, Storage: jetstream.FileStorage, Replicas: replicas,
			})
			return err
		})
		if errors.Is(err, jetstream.ErrBucketExists) { // another was faster
			kv, err = q.js.KeyValue(ctx, PresenceBucket)
		}
	}
	if err != nil {
		return fmt.Errorf("bucket %s: %w", PresenceBucket, explainServer(err))
	}
	have, err := kv.Status(ctx)
	if err != nil {
		return fmt.Errorf("bucket %s: %w", PresenceBucket, err)
	}
	if have.History() != 1 || have.LimitMarkerTTL() == 0 {
		return refused{fmt.Errorf("NATS bucket %s has history %d and marker TTL %s, want 1 and %s: stopped agents would look online (delete the bucket, and it is recreated)",
			PresenceBucket, have.History(), have.LimitMarkerTTL(), markerTTL)}
	}
	return nil
}

// presencePrefix begins the subjects of the bucket's keys. Agents write to them
// as the client's Put and Purge do, without the look at the bucket that those
// begin with: an agent may not ask about streams.
const presencePrefix = "$KV." + PresenceBucket + "."

// presence is what a connection remembers of the bucket.
type presence struct {
	// announced has the last announcement of each agent that uses this connection.
	announced sync.Map
	// signedOff is what the last call of Agents saw.
	signedOff atomic.Pointer[[]proto.AgentInfo]
	// silence is the error of a call of Agents that got no answer, until one succeeds.
	silence atomic.Pointer[error]
	twins   health.Twins
}

// Announce implements queue.Queue. The time to live is rounded up to a second.
func (q *Queue) Announce(ctx context.Context, a proto.AgentInfo, ttl time.Duration) error {
	data, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("send the heartbeat of agent %s: %w", a.ID, err)
	}
	q.presence.announced.Store(a.ID, data)
	ttl = (ttl + time.Second - 1).Truncate(time.Second)
	return q.tellPresence(ctx, "send the heartbeat of agent "+string(a.ID), a.ID, &nats.Msg{Data: data}, max(ttl, time.Second))
}

// signOffTTL is how long the bucket keeps the marker of an agent that signed off: long enough for a new leader to see it.
const signOffTTL = 10 * time.Minute

// Retire implements queue.Queue. It deletes the key, whereas the server's marker for an expired key reads as a purge.
// The delete marker holds the agent's last announcement, so that the leader also learns of an agent that it never saw online.
func (q *Queue) Retire(ctx context.Context, id proto.AgentID) error {
	last, _ := q.presence.announced.Load(id)
	data, _ := last.([]byte)
	return q.tellPresence(ctx, "deregister agent "+string(id), id, &nats.Msg{Header: nats.Header{"KV-Operation": {"DEL"}}, Data: data}, signOffTTL)
}

// tellPresence writes one entry under an agent's key, which is gone after ttl.
func (q *Queue) tellPresence(ctx context.Context, op string, id proto.AgentID, msg *nats.Msg, ttl time.Duration) error {
	msg.Subject = presencePrefix + string(id)
	return q.call(ctx, op, func(ctx context.Context) error {
		if err := checkToken("agent id", string(id)); err != nil {
			return err
		}
		return q.publishMending(ctx, msg, q.ensurePresence, jetstream.WithMsgTTL(ttl))
	}, msg.Subject)
}

// Agents implements queue.Queue. An announcement that cannot be read is left
// out and logged. Once a call has got no answer, the next ones fail at once until the
// connection is back, so that pages and answers do not each wait for a server that is down.
func (q *Queue) Agents(ctx context.Context) ([]proto.AgentInfo, error) {
	silence := q.presence.silence.Load()
	if silence != nil && q.nc.IsReconnecting() {
		return nil, *silence
	}
	var online, signedOff []proto.AgentInfo
	err := q.readPresence(ctx, func(entry jetstream.KeyValueEntry) {
		var a proto.AgentInfo
		err := json.Unmarshal(entry.Value(), &a)
		if err == nil && string(a.ID) != entry.Key() {
			err = fmt.Errorf("it names another agent, %q", a.ID)
		}
		switch op := entry.Operation(); {
		case op == jetstream.KeyValuePut && err != nil:
			q.cfg.Log.Warn("cannot decode an agent's heartbeat", "agent", entry.Key(), "error", err)
		case op == jetstream.KeyValuePut:
			online = append(online, a)
		case op == jetstream.KeyValueDelete && err == nil:
			a.SeenUnixMS = entry.Created().UnixMilli()
			signedOff = append(signedOff, a)
		}
	})
	if errors.Is(err, ErrNoAnswer) {
		q.presence.silence.Store(&err)
	}
	if err != nil {
		return nil, err
	}
	q.presence.silence.Store(nil)
	q.presence.signedOff.Store(&signedOff)
	q.presence.twins.Note(online, time.Now())
	slices.SortFunc(online, func(a, b proto.AgentInfo) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return online, nil
}

// SignedOff returns the agents that had retired in the minutes before the last call of Agents. SeenUnixMS is
// when they did, by the server's clock. The caller must not change the list.
func (q *Queue) SignedOff() []proto.AgentInfo {
	if agents := q.presence.signedOff.Load(); agents != nil {
		return *agents
	}
	return nil
}

// readPresence calls each for every entry of the bucket.
func (q *Queue) readPresence(ctx context.Context, each func(jetstream.KeyValueEntry)) error {
	return q.call(ctx, "list agents", func(ctx context.Context) error {
		kv, err := q.js.KeyValue(ctx, PresenceBucket)
		if errors.Is(err, jetstream.ErrBucketNotFound) { // the server lost it
			if err = q.ensurePresence(ctx); err == nil {
				kv, err = q.js.KeyValue(ctx, PresenceBucket)
			}
		}
		if err != nil {
			return err
		}
		keys, err := kv.WatchAll(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = keys.Stop() }() // the list is complete by then
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case entry, open := <-keys.Updates():
				if !open { // or a part of the list would pass for all of it
					return cmp.Or(ctx.Err(), nats.ErrConnectionClosed)
				}
				if entry == nil { // all that was there has come
					return nil
				}
				each(entry)
			}
		}
	})
}
