package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// policy lets a page load its own style, script and pictures, and nothing else.
const policy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// writeWithin bounds how long a browser may take to read a page.
const writeWithin = 2 * time.Minute

// site is the page of one coordinator.
type site struct {
	api   http.Handler
	log   *slog.Logger
	views views
	cache *runCache
	// carried asks the measurements that come with the program.
	carried func() (*api.Client, error)
}

// New returns a handler that serves the page, and hands every other request to
// the API's handler as it is, except a browser's mistyped address. It starts nothing.
// Carried is called once, when the measurements that come with the program are first needed.
func New(handler http.Handler, carried func() (*api.Client, error), log *slog.Logger) (http.Handler, error) {
	if handler == nil || carried == nil || log == nil {
		return nil, errors.New("the page needs the API's handler, the program's measurements and a log")
	}
	s := &site{api: handler, log: log, views: parseViews(), cache: newRunCache(pageMemory), carried: sync.OnceValues(carried)}
	pages := http.NewServeMux()
	pages.HandleFunc("GET /assets/{name}", serveAsset)
	pages.HandleFunc("GET /sign-in", s.signInForm)
	pages.HandleFunc("POST /sign-in", s.signIn)
	pages.HandleFunc("POST /sign-out", s.signOut)
	pages.HandleFunc("GET /{$}", s.page("start", s.start))
	pages.HandleFunc("GET /answer/{question}", s.fragment)
	pages.HandleFunc("GET /stream", s.page("stream", s.stream))
	pages.HandleFunc("GET /saves", s.page("variants", s.variants))
	pages.HandleFunc("GET /live", s.live)
	pages.HandleFunc("GET /sweeps", s.page("sweeps", s.sweeps))
	pages.HandleFunc("GET /sweeps/{id}", s.page("sweep", s.sweep))
	pages.HandleFunc("GET /cells/{id}", s.page("cell", s.cell))
	pages.HandleFunc("GET /nodes", s.page("nodes", s.nodes))
	pages.HandleFunc("GET /jobs", s.page("jobs", s.jobs))
	pages.HandleFunc("GET /health", s.page("health", s.health))
	pages.HandleFunc("GET /rollouts", s.page("rollouts", s.rollouts))
	pages.HandleFunc("GET /compare", s.page("compare", s.compare))
	pages.HandleFunc("GET /coefficients", s.page("coefficients", s.coefficients))
	pages.HandleFunc("GET /runs", s.page("runs", s.runs))
	pages.HandleFunc("POST /runs", s.upload)
	pages.HandleFunc("GET /runs/{digest}", s.page("run", s.run))
	pages.HandleFunc("GET /runs/{digest}/savings", s.page("run", s.savings))
	s.addPlanPages(pages)
	guarded := http.NewCrossOriginProtection().Handler(headed(log, pages))
	notFound := headed(log, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const message = "there is no page at this address; choose one from the menu"
		s.render(w, r, shown{"problem", http.StatusNotFound, message})
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, pattern := pages.Handler(r); {
		case pattern != "":
			guarded.ServeHTTP(w, r)
		case wantsPage(r):
			notFound.ServeHTTP(w, r)
		default:
			handler.ServeHTTP(w, r)
		}
	}), nil
}

// wantsPage reports whether a browser asks for an address that is not the API's.
func wantsPage(r *http.Request) bool {
	ofAPI := []string{"/v1/", "/openapi", "/healthz", "/readyz", "/metrics"}
	isOfAPI := slices.ContainsFunc(ofAPI, func(start string) bool { return strings.HasPrefix(r.URL.Path, start) })
	return !isOfAPI && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// headed sets what every answer of the page has, and answers for a view that
// panics.
func headed(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "private, no-cache")
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeWithin)) // a recorder has none
		defer func() {
			p := recover()
			switch {
			case p == nil:
			case p == http.ErrAbortHandler:
				panic(p)
			default:
				log.Error("a view panicked", "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
				http.Error(w, "internal error on this page; please report it with the coordinator's log", http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}

// content is what a view shows, made from the API's answers.
type content func(r *http.Request, client *api.Client) (any, error)

// page answers with one view. What the API refuses is told in its words; a
// caller without a good token is sent to the form.
func (s *site) page(name string, make content) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		data, err := make(r, s.client(r))
		if err == nil {
			err = checkAddress(r.URL.RawQuery, listParameters(name, data))
		}
		if err != nil {
			s.refuse(w, r, err)
			return
		}
		if t, ok := data.(tabled); ok && r.URL.Query().Get("format") == "csv" {
			writeCSV(w, append([]string{name}, t.fileName()...), t.table())
			return
		}
		s.render(w, r, shown{name, http.StatusOK, data})
	}
}

// refuse shows an error of the API as a page.
func (s *site) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status, message := http.StatusServiceUnavailable, err.Error()
	switch p := (*api.Problem)(nil); {
	case errors.As(err, &p):
		status, message = p.GetStatus(), p.Message
	case errors.Is(err, errTooLarge), errors.As(err, new(*http.MaxBytesError)):
		status, message = http.StatusRequestEntityTooLarge, errTooLarge.Error()
	case errors.Is(err, errSetting), errors.Is(err, errMistyped):
		status = http.StatusBadRequest
	case errors.Is(err, errNoCell), errors.Is(err, errNoRun), errors.Is(err, errNoSubject):
		status = http.StatusNotFound
	case errors.As(err, new(*unreadableError)):
		status = http.StatusUnprocessableEntity
	case errors.Is(err, allocator.ErrStopped), errors.Is(err, context.DeadlineExceeded):
		message = "this takes too long on a coordinator: download the trace, and open it with fleetctl trace show FILE"
	}
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "5")
	}
	if status == http.StatusUnauthorized {
		http.Redirect(w, r, signInPath(r), http.StatusSeeOther)
		return
	}
	s.render(w, r, shown{"problem", status, message})
}

// live hands on the API's stream of changes, with the token of the form.
func (s *site) live(w http.ResponseWriter, r *http.Request) {
	in := r.Clone(r.Context())
	in.URL.Path, in.URL.RawPath, in.URL.RawQuery = "/v1/watch", "", "kinds=sweeps"
	if token := tokenOf(r); !token.Empty() {
		in.Header.Set("Authorization", "Bearer "+token.Reveal())
	}
	s.api.ServeHTTP(w, in)
}
