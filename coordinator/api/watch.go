package api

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

// Event is one message of a watch.
type Event struct {
	// Kind is coefficients, boundaries, sweeps or programs; or hello (the
	// stream begins), reset (a backup was restored, or something was removed: forget what you know, all
	// that is there follows), dropped (you were too slow) or end (this
	// coordinator stops).
	Kind string `json:"kind"`
	// Index is the log position since which this is so. Everything up to it was
	// sent once an event came that has it as its id.
	Index        uint64               `json:"index"`
	Coefficients *CoefficientRevision `json:"coefficients,omitempty"`
	Boundary     *BoundaryEntry       `json:"boundary,omitempty"`
	Sweep        *registry.Summary    `json:"sweep,omitempty"`
	Program      *registry.Program    `json:"program,omitempty"`
	Message      string               `json:"message,omitempty"`
	Role         string               `json:"role,omitempty"`
	// ID is the event's id; 0 for one that has none.
	ID uint64 `json:"-"`
}

// Kinds of events beside registry.ChangeKinds.
const (
	EventHello   = "hello"
	EventReset   = "reset"
	EventDropped = "dropped"
	EventEnd     = "end"
)

func (s *server) registerWatch(h huma.API, mux *http.ServeMux) {
	s.Watch = s.Watch.withDefaults()
	s.watchers = make(chan struct{}, max(0, s.Watch.Most))
	mux.HandleFunc("GET /v1/watch", refusing(s.watch))
	document(h, plain{"watch", "/v1/watch", "Watch changes as server-sent events", "text/event-stream", nil})
	op := h.OpenAPI().Paths["/v1/watch"].Get
	for name, about := range map[string]string{
		"since": "raft index to resume from, or 0 for everything; a Last-Event-ID header overrides it; by default only new changes are sent",
		"kinds": "comma-separated kinds of event: coefficients, boundaries, sweeps, programs; all by default",
	} {
		op.Parameters = append(op.Parameters, &huma.Param{Name: name, In: "query", Schema: &huma.Schema{Type: huma.TypeString}, Description: about})
	}
}

// watch sends changes until the watcher goes, is too slow, or the process ends.
func (s *server) watch(w http.ResponseWriter, r *http.Request) *Problem {
	since, kinds, p := watched(r)
	if p != nil {
		return p
	}
	select {
	case s.watchers <- struct{}{}:
		defer func() { <-s.watchers }()
	default:
		return problem(http.StatusServiceUnavailable, CodeTooMany, fmt.Sprintf("this coordinator has reached its limit of %d watchers: watch another one", s.Watch.Most))
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // proxies that gather would hold events back
	since = cmp.Or(since, new(s.Registry.View().AppliedIndex))
	stream := &stream{w: w, control: http.NewResponseController(w), limits: s.Watch, tally: &s.tally}
	if err := s.follow(r.Context(), stream, *since, kinds); err != nil {
		s.Log.Debug("watch ended", "why", err)
	}
	return nil
}

// watched reads the parameters; a nil index begins now.
func watched(r *http.Request) (since *uint64, kinds []registry.ChangeKind, p *Problem) {
	query := r.URL.Query()
	text, from := query.Get("since"), "since"
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		text, from = id, "Last-Event-ID"
	}
	if text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, nil, problem(http.StatusUnprocessableEntity, CodeBadRequest, fmt.Sprintf("%s must be a raft index, not %q", from, text))
		}
		since = &n
	}
	if query.Get("kinds") == "" {
		return since, registry.ChangeKinds(), nil
	}
	for name := range strings.SplitSeq(query.Get("kinds"), ",") {
		kind := registry.ChangeKind(strings.TrimSpace(name))
		if !slices.Contains(registry.ChangeKinds(), kind) {
			return nil, nil, problem(http.StatusUnprocessableEntity, CodeBadRequest, fmt.Sprintf("kinds are coefficients, boundaries, sweeps and programs, not %q", name))
		}
		kinds = append(kinds, kind)
	}
	return since, kinds, nil
}

// follow sends everything above since, and then what comes.
func (s *server) follow(ctx context.Context, to *stream, since uint64, kinds []registry.ChangeKind) error {
	view := s.Registry.View()
	// The id is where the stream goes on, which is all that a browser's EventSource
	// has to come back with when the line is cut before the first change.
	if err := to.send(Event{Kind: EventHello, Index: view.AppliedIndex, Role: s.role(), ID: since}); err != nil {
		return err
	}
	beat := time.Tick(s.Watch.Heartbeat)
	var sent registry.Records // those that the watcher has heard all of
	if since >= view.AppliedIndex {
		sent = view.Records
	}
	for {
		view := s.Registry.View()
		changed := s.Registry.Changed(view.AppliedIndex)
		if reset := max(view.Restored, view.Removed); reset > since && since > 0 {
			why := "a backup was restored"
			if reset > view.Restored {
				why = "results or formulas were taken back"
			}
			if err := to.send(Event{Kind: EventReset, Index: reset, Message: why + ": discard cached state; the full state follows"}); err != nil {
				return err
			}
			since, sent = 0, registry.Records{}
		}
		if err := to.changes(ctx, s.tally.Changes(view, since, sent), view, kinds); err != nil {
			return err
		}
		since, sent = max(since, view.AppliedIndex), view.Records
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return to.send(Event{Kind: EventEnd, Index: since, Message: "this coordinator is shutting down; reconnect to another one with this id as Last-Event-ID", ID: since})
			case <-beat:
				if err := to.write(": alive\n\n"); err != nil {
					return err
				}
			case <-changed:
				waiting = false
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(s.Watch.Gather):
		}
	}
}

// errDropped ends a watch whose watcher does not keep up.
var errDropped = errors.New("the watcher is too slow")

// stream is one watcher's connection.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	limits  WatchLimits
	tally   *registry.Tally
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
		if ctx.Err() != nil {
			return nil // follow says the last word
		}
	}
	return nil
}

// send writes one event.
func (t *stream) send(e Event) error {
	text, err := e.encode()
	if err != nil {
		return err
	}
	return t.write(text)
}

// encode returns an event as it stands in the stream.
func (e Event) encode() (string, error) {
	data, err := json.Marshal(e)
	if err != nil {
		return "", fmt.Errorf("encode an event: %w", err)
	}
	id := ""
	if e.ID > 0 {
		id = fmt.Sprintf("id: %d\n", e.ID)
	}
	if e.Kind == EventHello { // streams have always begun with its name
		return fmt.Sprintf("event: %s\ndata: %s\n%s\n", e.Kind, data, id), nil
	}
	return fmt.Sprintf("%sevent: %s\ndata: %s\n\n", id, e.Kind, data), nil
}

// write sends text, and drops a watcher that took too long for it.
func (t *stream) write(text string) error {
	begin := time.Now()
	if err := t.put(text); err != nil || time.Since(begin) <= t.limits.Patience {
		return err
	}
	last, err := Event{Kind: EventDropped, Message: "the client reads too slowly; reconnect with the last id received as Last-Event-ID"}.encode()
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
func eventOf(tally *registry.Tally, view registry.View, c registry.Change) Event {
	e := Event{Kind: string(c.Kind), Index: c.Index}
	switch c.Kind {
	case registry.ChangeCoefficients:
		e.Coefficients = new(revisionOf(c.Coefficients, true))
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
