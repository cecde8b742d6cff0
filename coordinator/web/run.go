package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// replayWithin bounds the replays for one answer.
	replayWithin = 30 * time.Second
	// uploadWithin bounds the time for a file to come.
	uploadWithin = 5 * time.Minute
)

// unreadableError is a recording that cannot be shown; the file's temporary name is
// not its reader's business.
type unreadableError struct {
	path string
	err  error
}

func (e *unreadableError) Error() string {
	return strings.ReplaceAll(e.err.Error(), e.path, "the file")
}

func (e *unreadableError) Unwrap() error { return e.err }

// choice is one setting of the menu.
type choice struct {
	Conf, Name string
	Chosen     bool
}

func menuOf(recorded, chosen string) []choice {
	confs := recording.Settings()
	for _, c := range []string{chosen, recorded} {
		if !slices.Contains(confs, c) {
			confs = append([]string{c}, confs...)
		}
	}
	var out []choice
	for _, c := range confs {
		name := cmp.Or(c, defaultSettings)
		if c == recorded {
			name += " (as recorded)"
		}
		out = append(out, choice{c, name, c == chosen})
	}
	return out
}

// runData is what the view of a run shows.
type runData struct {
	Run     *run
	Menu    []choice
	Picture picture
	Savings []saving // nil until they are asked for
}

// errNoRun is returned for a run that is neither open nor stored.
var errNoRun = errors.New("this run is no longer open: an uploaded file is kept only for a while, so open it again")

// open is a run of the cache, or of the fleet. Nobody sees one whom the API would
// not tell of runs.
func (s *site) open(r *http.Request, client *api.Client) (*run, error) {
	digest := proto.Digest(r.PathValue("digest"))
	if found, ok := s.cache.runs.Load().Get(digest); ok {
		if s.api == nil { // somebody's own file, on their machine
			return found, nil
		}
		_, err := client.Sweeps(r.Context())
		return found, err
	}
	if s.api == nil {
		return nil, errNoRun
	}
	content, err := client.Trace(r.Context(), digest)
	if p := (*api.Problem)(nil); errors.As(err, &p) && p.GetStatus() == http.StatusNotFound {
		return nil, errNoRun
	}
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return s.cache.take(r.Context(), content, "")
}

func (s *site) run(r *http.Request, client *api.Client) (any, error) { return s.runData(r, client) }

func (s *site) runData(r *http.Request, client *api.Client) (runData, error) {
	found, err := s.open(r, client)
	if err != nil {
		return runData{}, err
	}
	conf := found.Conf()
	if q := r.URL.Query(); q.Has("conf") {
		conf = q.Get("conf")
	}
	quota, err := numberField{"quota", "quota is in MiB, and", proto.Range{1, math.MaxInt32}}.require(r.URL.Query(), 0)
	if err != nil {
		return runData{}, err
	}
	var p picture
	_, mapped := found.maps.Get(conf)
	err = s.cache.replay(r.Context(), found.Events > smallEvents && !mapped, found, func(ctx context.Context) (err error) {
		p, err = pictureOf(found, conf, int64(quota), func() bool { return ctx.Err() != nil })
		return cmp.Or(err, ctx.Err())
	})
	if err == nil && p.Cap > 0 {
		// The fleet answers for the job as it is today, which may need less than this run did.
		fleets := s.askFleetsQuota(r, client, found)
		if fleets.AllocatorCap > 0 && fleets.AllocatorCap >= p.Edges.Boundary {
			p.Cap = fleets.AllocatorCap
			p.CapVerdict = new(verdictOn(fleets))
		} else {
			p.IsCapOfRecording = found.File == ""
		}
	}
	return runData{Run: found, Menu: menuOf(found.Conf(), conf), Picture: p}, err
}

// askFleetsQuota returns what Home gives for the job of one of the fleet's runs, or nothing. Its margin rests on
// test runs, which the recording alone does not show. A run whose steps vary explains a cap of its own.
func (s *site) askFleetsQuota(r *http.Request, client *api.Client, found *run) api.Recommendation {
	if s.api == nil || found.File != "" || found.Result.Spread != nil {
		return api.Recommendation{}
	}
	origins := []proto.Origin{found.Meta.Origin}
	if found.Meta.Origin == "" { // a simulated quota goes only to those who name its origin
		origins = []proto.Origin{proto.OriginMeasured, proto.OriginSimulated}
	}
	c := found.Meta.Cell
	for _, origin := range origins {
		job := newSubject(proto.CellReport{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver,
			ChunkSize: c.ChunkSize, Env: c.Env, Origin: origin})
		question := asked{Subject: *job.forAllDrivers(), SeqLen: c.SeqLen, Batch: c.Batch}
		if answer, err := client.Quota(r.Context(), question.point()); err == nil {
			return answer
		}
	}
	return api.Recommendation{}
}

// saving is what one setting does to the memory that a run needs.
type saving struct {
	Conf, Name        string
	Boundary, NoRetry proto.Bytes
	Saves             proto.Bytes // against the recording's own
	SavesNothing      bool        // and may need more, by an unknown amount
	Own               bool
	Prefix, Unknown   string // Prefix qualifies Boundary; Unknown says why there is none
}

// savingsOf compares the settings of the menu, lowest boundary first.
func savingsOf(found *run, stop func() bool) ([]saving, error) {
	rows, err := found.source.Compare(recording.CompareOptions{Base: &found.Result, Quick: found.isCostly(), Stop: stop})
	switch {
	case errors.Is(err, allocator.ErrStopped):
		return []saving{{Name: "all settings", Unknown: "the comparison takes too long here: run fleetctl trace what-if"}}, nil
	case recording.IsUnusable(err):
		return []saving{{Name: "all settings", Unknown: err.Error()}}, nil
	}
	var out []saving
	for _, c := range rows {
		row := saving{Conf: c.Setting, Name: cmp.Or(c.Setting, defaultSettings), Boundary: c.Boundary.Boundary.Boundary, NoRetry: c.NoRetry,
			Saves: proto.Bytes(c.Saves), Own: c.Setting == found.Conf(), Prefix: c.Prefix(), Unknown: c.Error}
		if row.SavesNothing = c.Bound == recording.AtLeast && found.Result.Exact(); row.Own {
			row.Name += " (as recorded)"
		}
		out = append(out, row)
	}
	return out, err
}

// savings is the view of a run with the comparison of settings, which takes a while.
func (s *site) savings(r *http.Request, client *api.Client) (any, error) {
	d, err := s.runData(r, client)
	if err != nil {
		return nil, err
	}
	if known := d.Run.savings.Load(); known != nil {
		d.Savings = *known
		return d, nil
	}
	// A dozen searches are much work even for a small run.
	err = s.cache.replay(r.Context(), true, d.Run, func(ctx context.Context) (err error) {
		if d.Savings, err = savingsOf(d.Run, func() bool { return ctx.Err() != nil }); err == nil && ctx.Err() == nil {
			d.Run.savings.Store(new(d.Savings))
		}
		return err
	})
	return d, err
}

// runsData is the list of runs.
type runsData struct {
	Traces []api.TraceEntry
	More   int
	Filter string
	Sweep  proto.MatrixID // empty for the runs of all
}

// longList is how many rows a list has that grows with the fleet.
const longList = 500

func (s *site) runs(r *http.Request, client *api.Client) (any, error) {
	sweep := proto.MatrixID(r.URL.Query().Get("sweep"))
	list, err := client.Traces(r.Context(), sweep)
	filter := r.URL.Query().Get("filter")
	list.Traces = slices.DeleteFunc(list.Traces, func(t api.TraceEntry) bool { return !matchesFilter(t, filter) })
	shown := list.Traces[:min(len(list.Traces), longList)]
	return runsData{Traces: shown, More: len(list.Traces) - len(shown), Filter: filter, Sweep: sweep}, err
}

// sizeInFilter is a length, batch or chunk size like "L384" or "chunk 64".
var sizeInFilter = regexp.MustCompile(`\b(l|b|chunk )\d+\b`)

// matchesFilter reports whether every word of the filter occurs in a run's row. Sizes must match in full: B1 is not B16.
func matchesFilter(t api.TraceEntry, filter string) bool {
	c := t.Cell
	row := strings.ToLower(fmt.Sprintf("%s L%d B%d chunk %d %s %s %s %s %s %s", nameJob(c.Workload), c.SeqLen, c.Batch,
		c.ChunkSize, proto.EnvString(c.Env),
		c.GPU, c.Driver, t.Origin, t.Outcome, describeRunOutcome(t.Outcome)))
	filter = strings.ToLower(filter)
	words := strings.Fields(sizeInFilter.ReplaceAllString(filter, ""))
	for _, size := range sizeInFilter.FindAllString(filter, -1) {
		words = append(words, " "+size+" ")
	}
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(row, word) })
}

// upload opens somebody's own recording. It stays in this coordinator's memory for
// as long as others do not push it out, and is stored nowhere.
func (s *site) upload(w http.ResponseWriter, r *http.Request) {
	if _, err := s.client(r).Sweeps(r.Context()); err != nil {
		s.refuse(w, r, err)
		return
	}
	if r.ContentLength > maxUpload {
		s.refuseFile(w, r, &http.MaxBytesError{Limit: maxUpload})
		return
	}
	leave, err := s.cache.uploads.enter(r.Context(), r.ContentLength < 0 || r.ContentLength > smallFile)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	defer leave()
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadWithin)) // a recorder has none
	r.Body = http.MaxBytesReader(w, r.Body, maxUpload)
	form, err := r.MultipartReader()
	if err != nil {
		s.render(w, r, shown{"problem", http.StatusBadRequest, "choose a file first: a trace of the fleet, or a memory snapshot of PyTorch"})
		return
	}
	for {
		part, err := form.NextPart()
		if err != nil {
			s.render(w, r, shown{"problem", http.StatusBadRequest, "no file was uploaded: choose a trace, or a PyTorch memory snapshot"})
			return
		}
		if part.FormName() != "file" || part.FileName() == "" {
			continue
		}
		found, err := s.cache.take(r.Context(), part, filepath.Base(part.FileName()))
		if err != nil {
			s.refuseFile(w, r, err)
			return
		}
		http.Redirect(w, r, "/runs/"+string(found.Digest), http.StatusSeeOther)
		return
	}
}

func (s *site) refuseFile(w http.ResponseWriter, r *http.Request, err error) {
	status, message := http.StatusUnprocessableEntity, err.Error()
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		status, message = http.StatusRequestEntityTooLarge, fmt.Sprintf("the file, unpacked, is larger than the %d MiB that a coordinator takes: fleetctl trace show FILE opens it on your machine", maxUpload>>20)
	case errors.Is(err, errBusy), errors.Is(err, errTooLarge), errors.Is(err, context.DeadlineExceeded):
		s.refuse(w, r, err)
		return
	case errors.As(err, new(*fs.PathError)):
		s.log.Error("an upload cannot be written to the temporary folder", "error", err)
		s.refuse(w, r, errors.New("the coordinator cannot store the file, probably because its disk has no space left: try again later, or run fleetctl trace show FILE on your machine"))
		return
	case errors.Is(err, trace.ErrFormat):
		message = "choose a memory snapshot of PyTorch (.pickle) or a trace of the fleet (.parquet); this file is " + strings.TrimPrefix(message, "read trace the file: ")
	}
	s.render(w, r, shown{"problem", status, message})
}
