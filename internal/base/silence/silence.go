// Package silence measures how long some work waits for an HTTP server. That tells a slow server from a silent
// one, however many requests the work takes. It ends no request: its caller decides what is too long.
//
// Start reading at Measure.
package silence

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"
)

// Meter times the waits of one piece of work. It is safe for concurrent use.
type Meter struct {
	mu         sync.Mutex // guards the rest
	lastAnswer time.Time
	longest    time.Duration
}

// Measure returns a context whose HTTP requests the meter times. Work that sends none counts as one long wait.
func Measure(ctx context.Context) (context.Context, *Meter) {
	meter := &Meter{lastAnswer: time.Now()}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: meter.noteAnswer}), meter
}

func (m *Meter) noteAnswer() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.longest = max(m.longest, time.Since(m.lastAnswer))
	m.lastAnswer = time.Now()
}

// Current returns the time since the last answer, or since the start.
func (m *Meter) Current() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.lastAnswer)
}

// Longest returns the longest wait so far, the current one included.
func (m *Meter) Longest() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.longest, time.Since(m.lastAnswer))
}
