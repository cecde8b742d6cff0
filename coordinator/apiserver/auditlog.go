package apiserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/base/prose"
)

// clientHeader holds the address of the client whose request a follower forwards.
const clientHeader = "Oomfleet-Forwarded-For"

// These limits keep an audit line short, whatever a request holds.
const (
	auditTextLimit  = 300 // bytes of one value
	auditFieldLimit = 16  // fields of a request or a reply
	auditDepthLimit = 4   // levels of nesting
)

// auditEntry collects what the audit line says about one request.
type auditEntry struct {
	request, reply cappedBuffer
	// forwarded is whether the request was left to the leader, which then writes the line.
	forwarded bool
	// routine is set for a job's report, unless it tells of trouble. Every job sends one, and it changes nothing.
	routine bool
}

type auditEntryKey struct{}

// needsAudit reports whether a request gets an audit line: every write does, and so does a backup.
func needsAudit(r *http.Request) bool {
	return !reads(r) || r.Method == http.MethodGet && r.URL.Path == protocol.BackupPath
}

// startAudit records a request and its reply. Call finish once the reply is written.
func (s *server) startAudit(w *response, r *http.Request) (_ *http.Request, finish func()) {
	entry := &auditEntry{routine: isReport(r)}
	r = r.WithContext(context.WithValue(r.Context(), auditEntryKey{}, entry))
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(r.Body, &entry.request), r.Body}
	w.copyTo = &entry.reply
	return r, func() {
		if entry.forwarded || entry.routine {
			return
		}
		record := slog.NewRecord(time.Now(), slog.LevelInfo, "audit", 0)
		record.AddAttrs(entry.attrs(r, w)...)
		// Calling the handler directly writes the line at every log level.
		_ = s.Log.Handler().Handle(r.Context(), record) // nowhere is left to report a broken log
	}
}

// setForwarded notes whether the leader writes a request's audit line.
func setForwarded(ctx context.Context, forwarded bool) {
	if entry, ok := ctx.Value(auditEntryKey{}).(*auditEntry); ok {
		entry.forwarded = forwarded
	}
}

// keepAuditLine gives a report its audit line.
func keepAuditLine(ctx context.Context) {
	if entry, ok := ctx.Value(auditEntryKey{}).(*auditEntry); ok {
		entry.routine = false
	}
}

func (e *auditEntry) attrs(r *http.Request, w *response) []slog.Attr {
	attrs := []slog.Attr{
		slog.String("token", cmp.Or(tokenName(r.Context()), "-")), // no token's name begins with a dash
		slog.String("method", shorten(r.Method)),
		slog.String("path", shorten(r.URL.Path)),
		slog.String("from", remoteHost(r)),
	}
	if client := r.Header.Get(clientHeader); client != "" {
		attrs = append(attrs, slog.String("forwarded_for", shorten(client)))
	}
	attrs = append(attrs, slog.Int("status", w.status))
	if w.status >= http.StatusBadRequest {
		var p api.Problem
		_ = json.Unmarshal(e.reply.Bytes(), &p) // without a code the result is just "failed"
		attrs = append(attrs, slog.String("result", cmp.Or(p.Code, "failed")), slog.String("error", shorten(p.Message)))
		if p.Code != api.CodeRefused && p.Code != api.CodeUnavailable {
			return attrs // nothing has checked the fields, so they could hold anything
		}
		return append(attrs, summarize("request", e.request.Bytes())...)
	}
	result := "ok"
	if w.broken || !w.begun {
		result = "interrupted"
	}
	attrs = append(attrs, slog.String("result", result))
	if r.URL.RawQuery != "" {
		attrs = append(attrs, slog.String("query", shorten(r.URL.RawQuery)))
	}
	return slices.Concat(attrs, summarize("request", e.request.Bytes()), summarize("reply", e.reply.Bytes()))
}

// summarize returns the first fields of a JSON object, outer ones first. Of a list of
// objects it gives the length and the first item.
func summarize(name string, document []byte) []slog.Attr {
	type field struct {
		name  string
		value any
	}
	var root map[string]any
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	if decoder.Decode(&root) != nil {
		return nil
	}
	if source, _ := root["source"].(string); source == "" && root["remeasure"] == true {
		delete(root, "origin") // it is ignored: an outdated sweep keeps its own, which the reply names
	}
	var attrs []slog.Attr
	for fields := []field{{name, root}}; len(fields) > 0 && len(attrs) < auditFieldLimit; fields = fields[1:] {
		f := fields[0]
		switch value := f.value.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(value)) {
				if !mayHoldSecrets(key) && strings.Count(f.name, ".") < auditDepthLimit {
					fields = append(fields, field{f.name + "." + shorten(key), value[key]})
				}
			}
		case []any:
			if len(value) == 0 {
				continue
			}
			if _, ok := value[0].(map[string]any); !ok {
				attrs = append(attrs, slog.String(f.name, shorten(fmt.Sprint(value))))
				continue
			}
			attrs = append(attrs, slog.Int(f.name, len(value)))
			fields = append(fields, field{f.name + ".0", value[0]})
		default:
			if value != nil && value != "" && value != false {
				attrs = append(attrs, slog.String(f.name, shorten(fmt.Sprint(value))))
			}
		}
	}
	return attrs
}

// mayHoldSecrets names the fields in which a user may pass a password to a job.
func mayHoldSecrets(field string) bool {
	return slices.Contains([]string{"source", "set", "env", "params", "notices"}, strings.ToLower(field))
}

func shorten(text string) string { return prose.Cut(text, auditTextLimit) }

func remoteHost(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// cappedBuffer keeps the first maxBody bytes that are written to it.
type cappedBuffer struct{ bytes.Buffer }

// Write implements io.Writer.
func (b *cappedBuffer) Write(p []byte) (int, error) {
	b.Buffer.Write(p[:min(len(p), maxBody-b.Len())])
	return len(p), nil
}
