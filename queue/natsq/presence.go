package natsq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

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

// Announce implements queue.Queue. The time to live is rounded up to a second.
func (q *Queue) Announce(ctx context.Context, a proto.AgentInfo, ttl time.Duration) error {
	data, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("send the heartbeat of agent %s: %w", a.ID, err)
	}
	ttl = (ttl + time.Second - 1).Truncate(time.Second)
	return q.tellPresence(ctx, "send the heartbeat of agent "+string(a.ID), a.ID, &nats.Msg{Data: data}, max(ttl, time.Second))
}

// signOffTTL is how long the bucket keeps the marker of an agent that signed off: long enough for a new leader to see it.
const signOffTTL = 10 * time.Minute

// Retire implements queue.Queue. It deletes the key, whereas the server's marker for an expired key reads as a purge.
func (q *Queue) Retire(ctx context.Context, id proto.AgentID) error {
	return q.tellPresence(ctx, "deregister agent "+string(id), id, &nats.Msg{Header: nats.Header{"KV-Operation": {"DEL"}}}, signOffTTL)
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
// out and logged.
func (q *Queue) Agents(ctx context.Context) (agents []proto.AgentInfo, err error) {
	err = q.readPresence(ctx, jetstream.IgnoreDeletes(), func(entry jetstream.KeyValueEntry) {
		var a proto.AgentInfo
		err := json.Unmarshal(entry.Value(), &a)
		if err == nil && string(a.ID) != entry.Key() {
			err = fmt.Errorf("it names another agent, %q", a.ID)
		}
		if err != nil {
			q.cfg.Log.Warn("cannot decode an agent's heartbeat", "agent", entry.Key(), "error", err)
			return
		}
		agents = append(agents, a)
	})
	slices.SortFunc(agents, func(a, b proto.AgentInfo) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return agents, err
}

// SignedOff lists the agents that have retired in the last minutes, sorted by id.
func (q *Queue) SignedOff(ctx context.Context) (ids []proto.AgentID, err error) {
	err = q.readPresence(ctx, jetstream.MetaOnly(), func(entry jetstream.KeyValueEntry) {
		if entry.Operation() == jetstream.KeyValueDelete {
			ids = append(ids, proto.AgentID(entry.Key()))
		}
	})
	slices.Sort(ids)
	return ids, err
}

// readPresence calls each for every entry of the bucket.
func (q *Queue) readPresence(ctx context.Context, option jetstream.WatchOpt, each func(jetstream.KeyValueEntry)) error {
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
		keys, err := kv.WatchAll(ctx, option)
		if err != nil {
			return err
		}
		defer func() { _ = keys.Stop() }() // the list is complete by then
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case entry := <-keys.Updates():
				if entry == nil { // all that was there has come
					return nil
				}
				each(entry)
			}
		}
	})
}
