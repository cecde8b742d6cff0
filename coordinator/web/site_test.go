package web_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestPageBesideTheAPI: the page has its own paths and leaves all others alone.
func TestPageBesideTheAPI(t *testing.T) {
	n := newNode(t, false)
	page := n.ask("GET", "/", "", nil)
	if page.status != 200 || !strings.HasPrefix(page.header.Get("Content-Type"), "text/html") || !strings.Contains(page.body, "<main") {
		t.Errorf("the page is %d %s", page.status, page.header.Get("Content-Type"))
	}
	if csp := page.header.Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
		t.Errorf("its policy is %q", csp)
	}
	for path, status := range map[string]int{"/v1/sweeps": 200, "/nothing": 404, "/openapi.json": 200} {
		if got := n.ask("GET", path, "", nil); got.status != status || !strings.Contains(got.header.Get("Content-Type"), "json") {
			t.Errorf("%s is %d %s, want the API's %d", path, got.status, got.header.Get("Content-Type"), status)
		}
	}
	if got := n.ask("GET", "/healthz", "", nil); got.body != "ok\n" {
		t.Errorf("/healthz says %q", got.body)
	}
}

func TestABrowserGetsAPageForAMistypedAddress(t *testing.T) {
	browser := http.Header{"Accept": {"text/html,application/xhtml+xml,*/*;q=0.8"}}
	for _, n := range []*node{newNode(t, false), newNode(t, true)} {
		for _, path := range []string{"/nodez", "/nodes/", "/sweeps/a/b", "/sign-out"} {
			got := n.ask("GET", path, "", browser)
			if got.status != http.StatusNotFound || !strings.Contains(got.body, "no page at this address") {
				t.Errorf("%s is %d %.200s", path, got.status, got.body)
			}
		}
		for _, path := range []string{"/v1/sweeps", "/v1/nothing", "/openapi.json", "/healthz", "/readyz", "/metrics"} {
			if got := n.ask("GET", path, "", browser); strings.Contains(got.body, "<main") {
				t.Errorf("%s does not reach the API", path)
			}
		}
	}
}

func TestNamesStayText(t *testing.T) {
	n := newNode(t, false)
	n.sweep(`<script>alert(1)</script>`, cell(128))
	page := n.ask("GET", "/", "", nil).body
	if strings.Contains(page, "<script>alert") || !strings.Contains(page, "&lt;script&gt;alert(1)") {
		t.Errorf("a sweep's name is markup:\n%s", page)
	}
}

// TestSignIn: a guarded coordinator shows nothing without a token, the form keeps
// one that the API takes, and no other site can use it.
func TestSignIn(t *testing.T) {
	n := newNode(t, true)
	turned := n.ask("GET", "/?a=b", "", nil)
	if want := "/sign-in?next=" + url.QueryEscape("/?a=b"); turned.status != http.StatusSeeOther || turned.header.Get("Location") != want {
		t.Errorf("a stranger gets %d to %q, want %q", turned.status, turned.header.Get("Location"), want)
	}
	form := func(token, next string) string { return url.Values{"token": {token}, "next": {next}}.Encode() }
	if got := n.ask("POST", "/sign-in", form("wrong", "/"), nil); got.status != http.StatusUnauthorized || got.header.Get("Set-Cookie") != "" || !strings.Contains(got.body, "this token is unknown") {
		t.Errorf("a wrong token gets %d %q", got.status, got.body)
	}
	good := form(n.token.Reveal(), "/?a=b")
	if got := n.ask("POST", "/sign-in", good, http.Header{"Sec-Fetch-Site": {"cross-site"}}); got.status != http.StatusForbidden {
		t.Errorf("a post from another site gets %d", got.status)
	}
	in := n.ask("POST", "/sign-in", good, nil)
	set := in.header.Get("Set-Cookie")
	if in.status != http.StatusSeeOther || in.header.Get("Location") != "/?a=b" || !strings.Contains(set, "HttpOnly") || !strings.Contains(set, "SameSite=Lax") {
		t.Fatalf("signing in gives %d to %q with %q", in.status, in.header.Get("Location"), set)
	}
	pair, _, _ := strings.Cut(set, ";")
	if got := n.ask("GET", "/", "", http.Header{"Cookie": {pair}}); got.status != 200 || !strings.Contains(got.body, "Sign out") {
		t.Errorf("the page is %d once signed in", got.status)
	}
	if got := n.ask("GET", "/v1/sweeps", "", http.Header{"Cookie": {pair}}); got.status != http.StatusUnauthorized {
		t.Errorf("the API takes the page's cookie: %d", got.status)
	}
	for _, elsewhere := range []string{"https://elsewhere.example/", "//elsewhere.example", `/\elsewhere.example`, "elsewhere", "javascript:alert(1)"} {
		if got := n.ask("POST", "/sign-in", form(n.token.Reveal(), elsewhere), nil); got.header.Get("Location") != "/" {
			t.Errorf("the form leads on to %q for %q", got.header.Get("Location"), elsewhere)
		}
	}
}
