package api

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// WatchOptions say what to watch; the zero value is everything from now on.
type WatchOptions struct {
	// Since is the log position after which changes are wanted, nil for now.
	Since *uint64
	// Kinds are names of registry.ChangeKinds; none is all.
	Kinds []string
	// Retry is how long to wait before a stream that broke is opened again; 0
	// is 1 s.
	Retry time.Duration
	// Silence is for how long a stream may carry nothing, not even the coordinator's
	// heartbeat, before it counts as broken; 0 is 1 min, four heartbeats.
	Silence time.Duration
}

// maxEvent is the largest event that is read: a group's coefficients are some
// hundred KiB.
const maxEvent = 16 << 20

// Watch calls on for every event, in order, until ctx ends or on fails. A stream
// that breaks is opened again, at whichever coordinator answers, with the id of
// the last event: what changed meanwhile comes then, once, as it is by then. It
// returns nil when ctx ends; and an error when on failed, or when the
// coordinators refuse the question.
func (c *Client) Watch(ctx context.Context, o WatchOptions, on func(Event) error) error {
	last := ""
	if o.Since != nil {
		last = strconv.FormatUint(*o.Since, 10)
	}
	for {
		var failed error // what the watcher itself returned
		err := c.watchOnce(ctx, o, &last, func(e Event) error {
			failed = on(e)
			return failed
		})
		switch {
		case ctx.Err() != nil:
			return nil
		case failed != nil, isRefusal(err):
			return err
		}
		c.first.Add(1) // of another coordinator, if there is one
		c.first.CompareAndSwap(int32(len(c.bases)), 0)
		select {
		case <-ctx.Done():
		case <-time.After(cmp.Or(o.Retry, time.Second)):
		}
	}
}

// watchOnce reads one stream to its end. last is the newest id; with the first
// event of a stream that begins now it becomes the position of now.
func (c *Client) watchOnce(ctx context.Context, o WatchOptions, last *string, on func(Event) error) error {
	path := "/v1/watch"
	if len(o.Kinds) > 0 {
		path += "?kinds=" + url.QueryEscape(strings.Join(o.Kinds, ","))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer, err := c.do(ctx, request{method: http.MethodGet, path: path, accept: "text/event-stream", lastEvent: *last})
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	silence := cmp.Or(o.Silence, time.Minute)
	silent := time.AfterFunc(silence, cancel)
	defer silent.Stop()
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, maxEvent)
	id := ""
	for {
		silent.Reset(silence)
		if !lines.Scan() {
			return lines.Err()
		}
		silent.Stop() // the watcher takes its time
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch name {
		case "id":
			id = value
		case "": // the end of an event; that of hello has its id behind its data
			if id != "" {
				*last, id = id, ""
			}
		case "data":
			var e Event
			if err := json.Unmarshal([]byte(value), &e); err != nil {
				return fmt.Errorf("read an event: %.300w", err)
			}
			if id != "" {
				if e.ID, err = strconv.ParseUint(id, 10, 64); err != nil {
					return fmt.Errorf("read an event's id: %.300w", err)
				}
			}
			if err := on(e); err != nil {
				return err
			}
			switch {
			case id != "":
				*last, id = id, ""
			case e.Kind == EventHello && *last == "":
				*last = strconv.FormatUint(e.Index, 10)
			}
		}
	}
}

// Event is one message of a watch.
type Event struct {
	// Kind is coefficients, boundaries, sweeps or programs; or hello (the
	// stream begins), reset (a backup was restored, or something was removed: forget what you know, all
	// that is there follows), dropped (you were too slow) or end (this
	// coordinator stops, the token is no longer good, or the watcher asked only for the changes so far).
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
