package web

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// cookie holds the token that a person signed in with. Scripts cannot read it,
// and no other site's form brings it along.
const cookie = "oomfleet-token"

// longestToken is more than any token has.
const longestToken = 512

// tokenOf is the caller's token: that of the form, or the header's for those who
// ask without a browser; empty for none.
func tokenOf(r *http.Request) secret.Text {
	if scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " "); ok && strings.EqualFold(scheme, "Bearer") {
		return secret.Of(strings.TrimSpace(token))
	}
	if c, err := r.Cookie(cookie); err == nil {
		return secret.Of(c.Value)
	}
	return secret.Text{}
}

// client asks the API as the caller. The pages are for people, so they show estimates too, under their warnings.
func (s *site) client(r *http.Request) *api.Client {
	client := apiserver.InProcess(s.api, tokenOf(r), r.RemoteAddr)
	client.AllowUntrusted()
	return client
}

// signInPath is the form that leads back to where the caller wanted to go.
func signInPath(r *http.Request) string {
	return "/sign-in?next=" + url.QueryEscape(r.URL.RequestURI())
}

// here is a path of this site, whatever was asked for: a link from elsewhere must
// not lead on to elsewhere through the form.
func here(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.Scheme != "" || u.Host != "" || u.Opaque != "" || !strings.HasPrefix(u.Path, "/") ||
		strings.HasPrefix(next, "//") || strings.ContainsAny(next, "\\\r\n\t") {
		return "/"
	}
	return next
}

// signInData is what the form shows.
type signInData struct{ Next, Message string }

func (s *site) signInForm(w http.ResponseWriter, r *http.Request) {
	s.render(w, r, shown{"sign-in", http.StatusOK, signInData{Next: here(r.URL.Query().Get("next"))}})
}

// signIn takes a token that the API takes, and keeps it in the browser alone.
func (s *site) signIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 8<<10)
	if err := r.ParseForm(); err != nil {
		s.render(w, r, shown{"problem", http.StatusBadRequest, "the form could not be read; send it again"})
		return
	}
	next, token := here(r.PostForm.Get("next")), strings.TrimSpace(r.PostForm.Get("token"))
	form := signInData{Next: next, Message: "paste a token: create one with fleetctl token new"}
	if token == "" || len(token) > longestToken || strings.ContainsAny(token, " ;,\"\\\r\n\t") {
		s.render(w, r, shown{"sign-in", http.StatusUnauthorized, form})
		return
	}
	if _, err := apiserver.InProcess(s.api, secret.Of(token), r.RemoteAddr).Sweeps(r.Context()); err != nil {
		status := http.StatusServiceUnavailable
		form.Message = err.Error()
		if p := (*api.Problem)(nil); errors.As(err, &p) {
			status = p.GetStatus()
		}
		s.render(w, r, shown{"sign-in", status, form})
		return
	}
	http.SetCookie(w, &http.Cookie{Name: cookie, Value: token, Path: "/", HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, next, http.StatusSeeOther)
}

func (s *site) signOut(w http.ResponseWriter, r *http.Request) {
	http.SetCookie(w, &http.Cookie{Name: cookie, Path: "/", MaxAge: -1, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, "/sign-in", http.StatusSeeOther)
}
