package natsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/validate"
	"github.com/oomfleet/oomfleet/internal/queue"
)

// Names on the server. They are the same in every fleet: fleets that share a
// NATS server use an account each.
const (
	TasksStream    = "OOMFLEET_TASKS"
	ResultsStream  = "OOMFLEET_RESULTS"
	PresenceBucket = "oomfleet_agents"

	taskPrefix   = "oomfleet.task."
	resultPrefix = "oomfleet.result."
	// controlPrefix begins the subjects that agents listen on. No stream keeps
	// what is said there.
	controlPrefix = "oomfleet.control."
)

// resultWindow is how long the server remembers a result's id. A report that is
// repeated later is stored twice, and the registry counts it as late.
const resultWindow = time.Hour

func (q *Queue) tasksConfig() jetstream.StreamConfig {
	c := q.workQueue(TasksStream, taskPrefix+">", "what agents have to run; a task is gone once acked")
	c.AllowAtomicPublish = true
	return c
}

func (q *Queue) resultsConfig() jetstream.StreamConfig {
	c := q.workQueue(ResultsStream, resultPrefix+">", "what agents have seen; a result is gone once committed")
	c.Duplicates = resultWindow
	return c
}

// workQueue has one kind of limit only: combined limits have acknowledged
// without storing. SubjectDeleteMarkerTTL stays unset, as it raises shorter
// times to live.
func (q *Queue) workQueue(name, subjects, about string) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: name, Description: about, Subjects: []string{subjects},
		Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Discard: jetstream.DiscardNew,
		MaxMsgs: cmp.Or(q.cfg.MaxTasks, DefaultMaxTasks), MaxBytes: -1, MaxMsgsPerSubject: -1, MaxMsgSize: -1,
	}
}

// refused is an error that no waiting can heal.
type refused struct{ error }

func (r refused) Unwrap() error { return r.error }

// ensure makes what is missing on the server and checks what is there.
func (q *Queue) ensure(ctx context.Context) error {
	if v := q.nc.ConnectedServerVersion(); oldServer.MatchString(v) { // which would make the stream, without batches
		return refused{fmt.Errorf("the server is nats-server %s, but 2.12 or later is required; nothing was created on it", v)}
	}
	for _, want := range []jetstream.StreamConfig{q.tasksConfig(), q.resultsConfig()} {
		if err := q.ensureStream(ctx, want); err != nil {
			return explainCreation(err)
		}
	}
	if err := q.ensurePresence(ctx); err != nil {
		return explainCreation(err)
	}
	q.adjustReplicas(ctx)
	return nil
}

// explainCreation tells the caller to wait for a stream that is missing although it has just been created. The servers
// of a cluster learn of a new stream one after the other.
func explainCreation(err error) error {
	if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrBucketNotFound) {
		return fmt.Errorf("%w: %w", queue.ErrNoLeader, err)
	}
	return err
}

func (q *Queue) ensureStream(ctx context.Context, want jetstream.StreamConfig) error {
	s, err := q.js.Stream(ctx, want.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		err = q.createReplicated(func(replicas int) (err error) {
			want.Replicas = replicas
			s, err = q.js.CreateStream(ctx, want)
			if want.Duplicates > 0 && hasCode(err, codeInvalidStream) {
				want.Duplicates = 0 // the server allows no such window, and takes its own
				s, err = q.js.CreateStream(ctx, want)
			}
			return err
		})
		if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another was faster, with another limit
			s, err = q.js.Stream(ctx, want.Name)
		}
	}
	if err != nil {
		return fmt.Errorf("stream %s: %w", want.Name, explainServer(err))
	}
	have := s.CachedInfo().Config
	better := have
	better.AllowAtomicPublish = have.AllowAtomicPublish || want.AllowAtomicPublish // an older server made the stream without
	if checkStream(better, want) != nil {
		return refused{fmt.Errorf("NATS stream %s has settings that can lose work (back it up and delete it, and it is recreated): %w", want.Name, checkStream(have, want))}
	}
	if q.cfg.MaxTasks != 0 {
		better.MaxMsgs = want.MaxMsgs
	}
	if better.AllowAtomicPublish == have.AllowAtomicPublish && better.MaxMsgs == have.MaxMsgs {
		return nil
	}
	if _, err := q.js.UpdateStream(ctx, better); err != nil {
		return fmt.Errorf("stream %s: set its limit to %d and allow atomic batches: %w", want.Name, better.MaxMsgs, err)
	}
	return nil
}

// oldServer begins the versions of nats-server before 2.12, which know no atomic
// batches. A server that says no version is taken for a new one.
var oldServer = regexp.MustCompile(`^v?(0|1|2\.\d|2\.1[01])\.`)

// stream returns a stream by name, made anew if the server lost it: the audit
// that would publish its tasks again begins with a look into it.
func (q *Queue) stream(ctx context.Context, name string) (jetstream.Stream, error) {
	s, err := q.js.Stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		q.cfg.Log.Warn("NATS stream is missing, recreating it", "stream", name)
		if err := q.ensure(ctx); err != nil {
			return nil, err
		}
		s, err = q.js.Stream(ctx, name)
	}
	return s, err
}

// checkStream returns everything in have that breaks a promise of this package,
// at once. The number of messages is the operator's own.
func checkStream(have, want jetstream.StreamConfig) error {
	var errs validate.Problems
	errs.AddIf(have.Retention != want.Retention,
		"retention is %v, want %v: acknowledged messages must be deleted", have.Retention, want.Retention)
	errs.AddIf(have.Discard != want.Discard,
		"discard policy is %v, want %v: a full stream would silently drop the oldest tasks", have.Discard, want.Discard)
	errs.AddIf(have.Storage != want.Storage,
		"storage is %v, want %v: a restart would lose everything", have.Storage, want.Storage)
	errs.AddIf(have.MaxMsgs <= 0, "max messages is %v, want a limit: without one the disk can fill up", have.MaxMsgs)
	errs.AddIf(have.MaxBytes > 0 || have.MaxMsgsPerSubject > 0 || have.MaxAge > 0,
		"limits is more than one kind, want max messages only: with combined limits NATS can acknowledge a message without storing it")
	errs.AddIf(have.PersistMode != want.PersistMode,
		"persist mode is %v, want %v: publishes would be acknowledged before they are stored", have.PersistMode, want.PersistMode)
	errs.AddIf(want.AllowAtomicPublish && !have.AllowAtomicPublish,
		"atomic publish is false, want true: batches are all or nothing; this needs nats-server 2.12 or later")
	for _, s := range want.Subjects {
		errs.AddIf(!slices.Contains(have.Subjects, s),
			"subjects is %v, want %v: published messages would not be stored", have.Subjects, s)
	}
	return errors.Join(errs...)
}

// explainServer says in one sentence what an operator must do about err.
func explainServer(err error) error {
	switch {
	case errors.Is(err, jetstream.ErrJetStreamNotEnabled), errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount):
		return fmt.Errorf("start the server with JetStream (-js): %w", err)
	case hasCode(err, codeMaxBytesRequired):
		return fmt.Errorf("remove max_bytes_required from the NATS account, and limit it with max_file: a stream with limits on both messages and bytes can lose tasks: %w", err)
	case errors.Is(err, nats.ErrNoResponders):
		return fmt.Errorf("the server has no JetStream (start it with -js): %w", err)
	}
	return err
}
