package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
)

// File is somebody's own recording, shown without a fleet.
type File struct {
	site *site
	run  *run
}

// OpenFile reads a recording of whatever form and checks that it can be replayed.
// stop, when not nil, ends the work.
func OpenFile(path string, log *slog.Logger, stop func() bool) (*File, error) {
	r, err := openRun(path, stop)
	if err != nil {
		return nil, err
	}
	content, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the recording: %w", err)
	}
	defer content.Close()
	if r.Digest, err = digestOf(content); err != nil {
		return nil, err
	}
	r.File = filepath.Base(path)
	s := &site{log: log, views: parseViews(), cache: newRunCache(0)}
	s.cache.add(r)
	return &File{s, r}, nil
}

// ServeHTTP shows the run, as a coordinator does.
func (f *File) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	pages := http.NewServeMux()
	pages.HandleFunc("GET /assets/{name}", serveAsset)
	pages.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/runs/"+string(f.run.Digest), http.StatusSeeOther)
	})
	pages.HandleFunc("GET /runs/{digest}", f.site.page("run", f.site.run))
	pages.HandleFunc("GET /runs/{digest}/savings", f.site.page("run", f.site.savings))
	headed(f.site.log, pages).ServeHTTP(w, r)
}

// export is what the one file holds.
type export struct {
	Run      *run
	Menu     []choice
	Pictures []picture
	Savings  []saving
}

// Write writes one HTML file that needs nothing else and holds the answers for
// every quota under every setting of the menu. Nothing in it reaches a network.
func (f *File) Write(w io.Writer, stop func() bool) error {
	r := f.run
	d := export{Run: r, Menu: menuOf(r.Conf(), r.Conf())}
	for n, c := range d.Menu {
		p, err := pictureOf(r, c.Conf, 0, stop)
		if err != nil {
			return err
		}
		if p.N = n; !p.Whole { // nobody is there to be asked
			d.Menu[n].Name += " (one cap only)"
			p.Low, p.High, p.Why = p.Quota, p.Quota, "This file shows only one cap. To try others, run fleetctl trace show without --output."
		}
		d.Pictures = append(d.Pictures, p)
	}
	var err error
	if d.Savings, err = savingsOf(r, stop); err != nil {
		return err
	}
	var body bytes.Buffer
	if err := f.site.views["run"].ExecuteTemplate(&body, "export", d); err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	style, errStyle := files.ReadFile("assets/page.css")
	script, errScript := files.ReadFile("assets/page.js")
	chart, errChart := files.ReadFile("assets/run.js")
	if err := errors.Join(errStyle, errScript, errChart); err != nil {
		return fmt.Errorf("read the page's style and scripts: %w", err)
	}
	script = append(script, chart...)
	_, err = fmt.Fprintf(w, `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1"><meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'sha256-%s'; script-src 'sha256-%s'">
<title>%s</title><style>%s</style></head><body class="alone">%s<script>%s</script></body></html>
`, inlineHash(style), inlineHash(script), template.HTMLEscapeString(r.File), style, body.Bytes(), script)
	return err
}

// IsWrittenFile reports whether File.Write has written a page.
func IsWrittenFile(r io.Reader) bool {
	const mostBeforeBody = 1 << 20
	start, err := io.ReadAll(io.LimitReader(r, mostBeforeBody))
	return err == nil && bytes.Contains(start, []byte(`</style></head><body class="alone">`))
}

// inlineHash is how a policy names a text within the page.
func inlineHash(text []byte) string {
	sum := sha256.Sum256(text)
	return base64.StdEncoding.EncodeToString(sum[:])
}
