package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// WatchLimits bound those who watch; a zero is the default.
type WatchLimits struct {
	// Most is how many may watch one coordinator; 0 is 256.
	Most int
	// Heartbeat is how often a comment shows that the stream lives; 0 is 15 s.
	Heartbeat time.Duration
	// Patience is how long a watcher may take for what was sent to it before it
	// is dropped, with an event that says so; after twice that without one. 0
	// is 10 s. Nothing is kept for a slow watcher: it comes back with the last
	// id that it saw.
	Patience time.Duration
	// Gather is how long changes are gathered before they are sent; 0 is 100 ms.
	Gather time.Duration
}

func (l WatchLimits) withDefaults() WatchLimits {
	l.Most = cmp.Or(l.Most, 256)
	l.Heartbeat, l.Patience, l.Gather = cmp.Or(l.Heartbeat, 15*time.Second), cmp.Or(l.Patience, 10*time.Second), cmp.Or(l.Gather, 100*time.Millisecond)
	return l
}

func (s *server) registerWatch(h huma.API, mux *http.ServeMux) {
	s.Watch = s.Watch.withDefaults()
	s.watchers = make(chan struct{}, max(0, s.Watch.Most))
	mux.HandleFunc("GET /v1/watch", refusing(s.watch))
	document(h, plain{"watch", "/v1/watch", "Watch changes as server-sent events", "text/event-stream", nil})
	describeWatch(h)
}

// watch sends changes until the watcher goes, is too slow or loses its token, or the process ends.
func (s *server) watch(w http.ResponseWriter, r *http.Request) *api.Problem {
	since, kinds, p := watched(r)
	if p != nil {
		return p
	}
	follows, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("follow"), "true"))
	if err != nil {
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest, "follow must be true or false")
	}
	select {
	case s.watchers <- struct{}{}:
		defer func() { <-s.watchers }()
	default:
		return api.NewProblem(http.StatusServiceUnavailable, api.CodeTooMany,
			fmt.Sprintf("this coordinator has reached its limit of %d watchers: watch another one", s.Watch.Most))
	}
	isUnknown, p := s.isUnknownID(r.Context(), since)
	if p != nil {
		return p
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // proxies that gather would hold events back
	since = cmp.Or(since, new(s.Registry.View().AppliedIndex))
	stream := &stream{w: w, control: http.NewResponseController(w), limits: s.Watch, tally: &s.tally}
	stream.checkToken = func() *api.Problem {
		_, refusal := s.authenticate(r)
		return refusal
	}
	wanted := subscription{since: *since, kinds: kinds, isUnknown: isUnknown, follows: follows}
	if err := s.follow(r.Context(), stream, wanted); err != nil {
		s.Log.Debug("watch ended", "why", err)
	}
	return nil
}

// subscription is what a watcher has asked for.
type subscription struct {
	since uint64
	kinds []registry.ChangeKind
	// isUnknown says that the fleet has never given since as an id.
	isUnknown bool
	// follows is false for a stream that ends after the changes so far.
	follows bool
}

// isUnknownID reports whether an id lies beyond the fleet's log, as one does from before the fleet was rebuilt.
// It fails if this coordinator may only be behind.
func (s *server) isUnknownID(ctx context.Context, id *uint64) (bool, *api.Problem) {
	if id == nil || s.reach(ctx, *id) >= *id {
		return false, nil
	}
	age, _ := s.Registry.Standing()
	at := s.Registry.View().AppliedIndex
	if at < *id && age >= knownWithin { // it has not heard from a leader since the request came
		message := fmt.Sprintf("this replica is at raft index %d, behind the id %d; watch another coordinator", at, *id)
		return false, api.NewProblem(http.StatusServiceUnavailable, api.CodeTooOld, message)
	}
	return at < *id, nil
}

// findReset returns the event for a watcher whose state no longer holds, or nil.
func (w subscription) findReset(view registry.View) *api.Event {
	index := max(view.Restored, view.Removed)
	var why string
	switch {
	case w.isUnknown:
		why = fmt.Sprintf("this fleet has never given the id %d", w.since)
	case w.since == 0 || index <= w.since:
		return nil
	case index > view.Restored:
		why = "results or formulas were taken back"
	default:
		why = "a backup was restored"
	}
	return &api.Event{Kind: api.EventReset, Index: index,
		Message: why + ": discard cached state; the full state follows"}
}

// watched reads the parameters; a nil index begins now.
func watched(r *http.Request) (since *uint64, kinds []registry.ChangeKind, p *api.Problem) {
	query := r.URL.Query()
	text, from := query.Get("since"), "since"
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		text, from = id, "Last-Event-ID"
	}
	if text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, nil, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				fmt.Sprintf("%s must be a raft index, not %q", from, text))
		}
		since = &n
	}
	if query.Get("kinds") == "" {
		return since, registry.ChangeKinds(), nil
	}
	for name := range strings.SplitSeq(query.Get("kinds"), ",") {
		kind := registry.ChangeKind(strings.TrimSpace(name))
		if !slices.Contains(registry.ChangeKinds(), kind) {
			return nil, nil, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				fmt.Sprintf("kinds are coefficients, boundaries, sweeps and programs, not %q", name))
		}
		kinds = append(kinds, kind)
	}
	return since, kinds, nil
}

// follow sends everything above since, and then what comes.
func (s *server) follow(ctx context.Context, to *stream, w subscription) error {
	view := s.Registry.View()
	// The id is where the stream goes on, which is all that a browser's EventSource
	// has to come back with when the line is cut before the first change.
	hello := api.Event{Kind: api.EventHello, Index: view.AppliedIndex, Role: s.role(), ID: w.since}
	if err := to.send(hello); err != nil {
		return err
	}
	beat := time.Tick(s.Watch.Heartbeat)
	var sent registry.Records // those that the watcher has heard all of
	if w.since >= view.AppliedIndex {
		sent = view.Records
	}
	for {
		view := s.Registry.View()
		changed := s.Registry.Changed(view.AppliedIndex)
		if reset := w.findReset(view); reset != nil {
			if err := to.send(*reset); err != nil {
				return err
			}
			w.since = 0
			w.isUnknown = false
			sent = registry.Records{}
		}
		changes := addAllDrivers(s.tally.Changes(view, w.since, sent), view, w.since)
		if err := to.changes(ctx, changes, view, w.kinds); err != nil {
			return err
		}
		w.since = max(w.since, view.AppliedIndex)
		sent = view.Records
		end := api.Event{Kind: api.EventEnd, Index: w.since, ID: w.since}
		if !w.follows {
			end.Message = "these are all changes so far; ask again with this id as since"
			return to.send(end)
		}
		if err := to.await(ctx, changed, beat); err != nil {
			return err
		}
		if ctx.Err() != nil {
			end.Message = "this coordinator is shutting down; reconnect to another one with this id as Last-Event-ID"
			return to.send(end)
		}
	}
}

// addAllDrivers adds the newest revision of each formula for driver=all, if it came after a raft index.
func addAllDrivers(changes []registry.Change, view registry.View, since uint64) []registry.Change {
	var keys []registry.GroupKey
	for key, served := range view.Served {
		newest := served[len(served)-1]
		if key.IsForAllDrivers() && newest.Index > since && view.Coefficients[newest.Base] != nil {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, registry.GroupKey.Compare)
	for _, key := range keys {
		set := *view.Newest(key)
		set.Key = key
		change := registry.Change{Index: set.Index, Kind: registry.ChangeCoefficients, Coefficients: &set}
		changes = append(changes, change)
	}
	slices.SortStableFunc(changes, func(a, b registry.Change) int { return cmp.Compare(a.Index, b.Index) })
	return changes
}

// await shows that the stream lives until something has changed or ctx ends, and then lets more changes gather.
func (t *stream) await(ctx context.Context, changed <-chan struct{}, beat <-chan time.Time) error {
	var gathered <-chan time.Time
	tokenChecks := time.Tick(tokenCheckEvery)
	for {
		select {
		case <-tokenChecks:
			if err := t.endIfRefused(); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		case <-gathered:
			return nil
		case <-changed:
			changed = nil
			gathered = time.After(t.limits.Gather)
		case <-beat:
			if err := t.write(": alive\n\n"); err != nil {
				return err
			}
		}
	}
}

// tokenCheckEvery is how soon an idle stream ends after its token was revoked or has expired.
const tokenCheckEvery = time.Second

// errDropped ends a watch whose watcher does not keep up.
var errDropped = errors.New("the watcher is too slow")

// stream is one watcher's connection.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	limits  WatchLimits
	tally   *registry.Tally
	// checkToken returns what a new request with the watcher's token would be refused with.
	checkToken func() *api.Problem
}

// endIfRefused tells a watcher whose token is no longer good, and then fails.
func (t *stream) endIfRefused() error {
	refusal := t.checkToken()
	if refusal == nil {
		return nil
	}
	last, err := encodeEvent(api.Event{Kind: api.EventEnd, Message: refusal.Message})
	return errors.Join(refusal, err, t.put(last))
}

// changes sends those of some kinds. All of one entry have gone before its index
// is given as an id: whoever resumes there misses none.
func (t *stream) changes(ctx context.Context, all []registry.Change, view registry.View, kinds []registry.ChangeKind) error {
	wanted := slices.DeleteFunc(all, func(c registry.Change) bool { return !slices.Contains(kinds, c.Kind) })
	for i, c := range wanted {
		event := eventOf(t.tally, view, c)
		if last := i == len(wanted)-1; last || wanted[i+1].Index > c.Index {
			event.ID = c.Index
		}
		if err := t.send(event); err != nil {
			return err
		}
		if ctx.Err() != nil { // an end event would give an id beyond what was sent
			return context.Cause(ctx)
		}
	}
	return nil
}

// send writes one event.
func (t *stream) send(e api.Event) error {
	text, err := encodeEvent(e)
	if err != nil {
		return err
	}
	return t.write(text)
}

// encodeEvent returns an event as it stands in the stream.
func encodeEvent(e api.Event) (string, error) {
	data, err := json.Marshal(e)
	if err != nil {
		return "", fmt.Errorf("encode an event: %w", err)
	}
	id := ""
	if e.ID > 0 {
		id = fmt.Sprintf("id: %d\n", e.ID)
	}
	if e.Kind == api.EventHello { // streams have always begun with its name
		return fmt.Sprintf("event: %s\ndata: %s\n%s\n", e.Kind, data, id), nil
	}
	return fmt.Sprintf("%sevent: %s\ndata: %s\n\n", id, e.Kind, data), nil
}

// write sends text if the watcher's token is still good, and drops a watcher that took too long for it.
func (t *stream) write(text string) error {
	if err := t.endIfRefused(); err != nil {
		return err
	}
	begin := time.Now()
	if err := t.put(text); err != nil || time.Since(begin) <= t.limits.Patience {
		return err
	}
	last, err := encodeEvent(api.Event{Kind: api.EventDropped,
		Message: "the client reads too slowly; reconnect with the last id received as Last-Event-ID"})
	return errors.Join(errDropped, err, t.put(last))
}

// put hands text to the connection, within twice the patience.
func (t *stream) put(text string) error {
	if err := t.control.SetWriteDeadline(time.Now().Add(2 * t.limits.Patience)); err != nil {
		return fmt.Errorf("watch: %w", err)
	}
	if _, err := t.w.Write([]byte(text)); err != nil {
		return fmt.Errorf("watch: %w", err)
	}
	return t.control.Flush()
}

// eventOf is a change as it is sent.
func eventOf(tally *registry.Tally, view registry.View, c registry.Change) api.Event {
	e := api.Event{Kind: string(c.Kind), Index: c.Index}
	switch c.Kind {
	case registry.ChangeCoefficients:
		e.Coefficients = new(revisionOf(c.Coefficients, true))
		e.Coefficients.AllDrivers = c.Coefficients.Key.IsForAllDrivers()
	case registry.ChangeBoundary:
		e.Boundary = new(boundaryOf(c.Record))
	case registry.ChangeSweep:
		e.Sweep = new(tally.Summary(view, c.Sweep))
	case registry.ChangeProgram:
		e.Program = c.Program
	default:
		panic("api: change kind " + string(c.Kind) + " has no event")
	}
	return e
}
