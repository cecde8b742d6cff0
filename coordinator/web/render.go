package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed assets/* templates/*
var files embed.FS

// views are the templates by name, each with the frame around it.
type views map[string]*template.Template

// parseViews reads the embedded templates; only a broken build makes it panic.
func parseViews() views {
	frame := template.Must(template.New("frame.html").Funcs(words()).ParseFS(files, "templates/frame.html", "templates/parts.html"))
	entries, _ := files.ReadDir("templates") // an embedded folder can always be read
	out := views{}
	for _, e := range entries {
		if name := strings.TrimSuffix(e.Name(), ".html"); name != "frame" && name != "parts" {
			out[name] = template.Must(template.Must(frame.Clone()).ParseFS(files, "templates/"+e.Name()))
		}
	}
	return out
}

// frame is what the template of all pages gets.
type frame struct {
	View     string
	SignedIn bool
	Alone    bool // no fleet stands behind the page
	Now      time.Time
	Data     any
}

// shown is a view with what it shows.
type shown struct {
	name   string
	status int
	data   any
}

// render writes a view inside the frame of all pages.
func (s *site) render(w http.ResponseWriter, r *http.Request, v shown) {
	_, err := r.Cookie(cookie)
	v.data = frame{View: v.name, SignedIn: err == nil, Alone: s.api == nil, Now: time.Now().UTC(), Data: v.data}
	s.renderPart(w, "frame.html", v)
}

// renderPart writes one template of a view. It is rendered whole first, so that an
// error is a page of its own and no half of another.
func (s *site) renderPart(w http.ResponseWriter, part string, v shown) {
	var page bytes.Buffer
	if err := s.views[v.name].ExecuteTemplate(&page, part, v.data); err != nil {
		s.log.Error("a view could not be rendered", "view", v.name, "part", part, "error", err)
		http.Error(w, "internal error on this page; please report it with the coordinator's log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(v.status)
	_, _ = page.WriteTo(w) // the reader has gone
}

// asset is the address of a file of ours, which changes with its content, so that
// browsers may keep it.
func asset(name string) (string, error) {
	text, err := files.ReadFile("assets/" + name)
	if err != nil {
		return "", fmt.Errorf("there is no asset %s: %w", name, err)
	}
	sum := sha256.Sum256(text)
	return "/assets/" + name + "?" + hex.EncodeToString(sum[:6]), nil
}

func serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	text, err := files.ReadFile("assets/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	kinds := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	w.Header().Set("Content-Type", kinds[path.Ext(name)])
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	_, _ = w.Write(text) // the reader has gone
}
