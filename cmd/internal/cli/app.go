package cli

import (
	"io"
	"log/slog"
)

// Streams are where a command reads and writes; documents go to out, all else
// to err.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// App is what all commands share.
type App struct {
	Streams
	Version string
	JSON    bool
	Server  string
	// AllowUntrusted and Production are set by TrustFlags.
	AllowUntrusted, Production bool

	verbose bool
	// ca, tokenFile and insecure are a client's; see access.
	ca, tokenFile string
	insecure      bool
}

// Verbose reports whether --verbose was given.
func (a *App) Verbose() bool { return a.verbose }

// Logger writes to stderr: warnings, or everything with --verbose.
func (a *App) Logger() *slog.Logger {
	level := slog.LevelWarn
	if a.verbose {
		level = slog.LevelInfo
	}
	return slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: level}))
}

// EventLog takes the few lines that a service writes without --verbose too.
func (a *App) EventLog() *slog.Logger { return slog.New(slog.NewTextHandler(a.Err, nil)) }
