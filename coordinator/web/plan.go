package web

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	tablefile "github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The limits of the page. The command line takes larger files.
const (
	maxFASTA       = 32 << 20
	maxPlanned     = 100_000
	planWithin     = 90 * time.Second
	maxPlanUploads = 2 // at once
	shownUnfit     = 50
)

var keptPlans = cache.Limit{Values: 64, Weight: 64 << 20}

// planPage plans uploaded FASTA files, and keeps the latest folders for download.
type planPage struct {
	*site
	slots   chan struct{}
	folders cache.Cache[string, []byte]
}

// planView is the form and, after an upload, its result.
type planView struct {
	GPUs  []cards.Card
	Form  url.Values
	Error string
	File  string
	Plan  *foldplan.Plan
	Time  string
	Chart lengthChart
	Unfit []foldplan.Unfit
	// Download is the folder's address; NoFolder says why there is none.
	Download, NoFolder string
}

func newPlanView() *planView {
	form := url.Values{"gpu": {usualCard}, "memory": {""}, "cards": {"1"}, "stem": {"float16"}, "recycles": {"3"}}
	return &planView{GPUs: cards.All(), Form: form}
}

// mostSweptCard returns the card of the menu that the fleet has swept most often.
func mostSweptCard(sweeps []registry.Summary) string {
	counts := map[string]int{}
	for _, sweep := range sweeps {
		for gpu := range strings.SplitSeq(sweep.GPU, ", ") {
			counts[gpu]++
		}
	}
	byCard := map[string]int{}
	for gpu, count := range counts {
		card, _ := cards.Lookup(gpu) // an unknown one has no name, and is not in the menu
		byCard[card.Name] += count
	}
	most := usualCard
	for _, card := range cards.All() {
		if byCard[card.Name] > byCard[most] {
			most = card.Name
		}
	}
	return most
}

func (s *site) addPlanPages(pages *http.ServeMux) {
	p := &planPage{site: s, slots: make(chan struct{}, maxPlanUploads)}
	pages.HandleFunc("GET /plan", s.page("plan", func(r *http.Request, client *api.Client) (any, error) {
		sweeps, err := client.Sweeps(r.Context()) // also asks for the token before a file is chosen
		view := newPlanView()
		view.Form.Set("gpu", mostSweptCard(sweeps.Sweeps))
		return view, err
	}))
	pages.HandleFunc("POST /plan", p.uploadFASTA)
	pages.HandleFunc("GET /plan/{id}/plan.zip", p.downloadFolder)
}

func (p *planPage) uploadFASTA(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), planWithin)
	defer cancel()
	client, view := p.client(r), newPlanView()
	swept, _, err := client.AllCoefficients(ctx, url.Values{"workload": {"esmfold"}})
	if err != nil {
		p.refuse(w, r, err)
		return
	}
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(planWithin)) // a recorder has none
		r.Body = http.MaxBytesReader(w, r.Body, maxFASTA)
		askQuota := func(q url.Values) (answer.Recommendation, error) { return client.Quota(ctx, q) }
		err = p.makePlan(r, view, foldplan.Options{Stop: func() bool { return ctx.Err() != nil },
			Fleet: foldplan.Fleet{Swept: swept, Quota: askQuota}})
	case <-ctx.Done():
		err = ctx.Err()
	}
	status := http.StatusOK
	switch {
	case err == nil:
	case ctx.Err() != nil:
		status, view.Error = http.StatusServiceUnavailable, "This took too long. Try again, or run fleetctl plan on your own machine."
	case errors.As(err, new(*http.MaxBytesError)):
		status, view.Error = http.StatusRequestEntityTooLarge, fmt.Sprintf("The file is larger than %d MiB. Run fleetctl plan on your own machine.", maxFASTA>>20)
	default:
		status, view.Error = http.StatusUnprocessableEntity, err.Error()
	}
	p.render(w, r, shown{"plan", status, view})
}

// readForm fills in the form's fields and returns the file, decompressed.
func (v *planView) readForm(r *http.Request) (data []byte, err error) {
	if r.ContentLength > maxFASTA {
		return nil, &http.MaxBytesError{Limit: maxFASTA}
	}
	if err := r.ParseMultipartForm(maxFASTA); err != nil { // within the body's limit, nothing goes to disk
		return nil, fmt.Errorf("choose a FASTA file and send the form again (%w)", err)
	}
	for name := range v.Form {
		v.Form.Set(name, fmt.Sprintf("%.100s", cmp.Or(r.FormValue(name), v.Form.Get(name))))
	}
	file, header, err := r.FormFile("file")
	if err != nil {
		return nil, errors.New("choose a FASTA file first")
	}
	defer file.Close()
	v.File = header.Filename
	if data, err = io.ReadAll(file); err == nil {
		data, err = tablefile.Decompress(data)
	}
	return data, err
}

func (p *planPage) makePlan(r *http.Request, v *planView, o foldplan.Options) error {
	data, err := v.readForm(r)
	if err != nil {
		return err
	}
	gpu, memory := v.Form.Get("gpu"), strings.TrimSpace(v.Form.Get("memory"))
	if o.Card, err = cards.Resolve(gpu, memory); err != nil {
		return fmt.Errorf("check the GPU and its free memory: %w", err)
	}
	if o.Cards, err = strconv.Atoi(v.Form.Get("cards")); err != nil {
		return errors.New("the number of cards must be an integer")
	}
	o.Params = map[string]string{"stem": v.Form.Get("stem"), "recycles": v.Form.Get("recycles")}
	input, err := foldplan.ReadInput(bytes.NewReader(data), &foldplan.MemorySpool{}, maxPlanned)
	if err != nil {
		return fmt.Errorf("%s: %w", v.File, err)
	}
	plan, err := foldplan.New(input, o)
	if err != nil {
		return err
	}
	if warning := cards.WarnOfMemory(gpu, memory); warning != "" {
		plan.Notes = append(plan.Notes, strings.Replace(warning, "--card-memory", "the free memory", 1))
	}
	v.Plan, v.Time, v.Chart, v.Unfit = plan, foldplan.FormatSeconds(plan.Seconds), chartLengths(plan.Methods()), plan.Unfit[:min(len(plan.Unfit), shownUnfit)]
	if plan.Planned() == 0 {
		v.NoFolder = "nothing fits this card"
		return nil
	}
	var folder bytes.Buffer
	if err := plan.WriteZip(&folder, time.Now()); err != nil {
		v.NoFolder = err.Error()
		return nil
	}
	id := rand.Text()
	p.folders.Put(id, folder.Bytes(), folder.Len(), keptPlans)
	v.Download = "/plan/" + id + "/plan.zip"
	return nil
}

func (p *planPage) downloadFolder(w http.ResponseWriter, r *http.Request) {
	if _, err := p.client(r).Sweeps(r.Context()); err != nil {
		p.refuse(w, r, err)
		return
	}
	folder, ok := p.folders.Get(r.PathValue("id"))
	if !ok {
		view := newPlanView()
		view.Error = "This plan is no longer kept. Choose the file again."
		p.render(w, r, shown{"plan", http.StatusNotFound, view})
		return
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="plan.zip"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(folder))
}
