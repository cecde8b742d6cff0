package raftnode

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// newLogger hands raft's log lines to slog. Raft's own errors are the kind that
// it heals (a peer that does not answer), which is our warn; its warnings are
// the course of an election, which is our info; the rest is debug. What a person
// must act on comes back from Open or Propose as an error.
func newLogger(to *slog.Logger) hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	if to != nil {
		logger.RegisterSink(&sink{to: to, said: map[string]time.Time{}})
	}
	return logger
}

// repeatAfter is how long a line is not written again. While a member is away, raft
// says so several times a second.
const repeatAfter = 5 * time.Minute

type sink struct {
	to *slog.Logger

	mu   sync.Mutex // guards said
	said map[string]time.Time
}

// repeats reports whether this message was written lately, about the same member.
func (s *sink) repeats(msg string, args []any) bool {
	for i := 0; i+1 < len(args); i += 2 {
		switch args[i] {
		case "peer", "target", "server-id", "id":
			msg += fmt.Sprint(" ", args[i+1])
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.said, func(_ string, at time.Time) bool { return time.Since(at) >= repeatAfter })
	_, said := s.said[msg]
	if !said {
		s.said[msg] = time.Now()
	}
	return said
}

// Accept is called for each line.
func (s *sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	for i, arg := range args {
		if err, ok := arg.(error); ok && errors.Is(err, net.ErrClosed) {
			level = hclog.Debug // the node is being closed
		}
		if format, ok := arg.(hclog.Format); ok && len(format) > 0 {
			args[i] = slog.AnyValue(format[1:])
		}
	}
	if level >= hclog.Warn && s.repeats(msg, args) {
		level = hclog.Debug
	}
	if name != "" {
		args = append(args, "part", name)
	}
	switch level {
	case hclog.Error:
		s.to.Warn(msg, args...)
	case hclog.Warn:
		s.to.Info(msg, args...)
	default:
		s.to.Debug(msg, args...)
	}
}
