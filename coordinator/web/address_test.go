package web_test

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestNoPartOfAnAddressIsIgnored(t *testing.T) {
	n := newNode(t, false)
	n.sweep("one", cell(128))
	n.settle(cell(128), proto.GiB)
	for path, want := range map[string]string{
		"/?seq_len=200%&batch=2":     "write % as %25",
		"/?seq_len=200;batch=2":      "put & between",
		"/?chunk_size=64":            `no parameter "chunk_size"; it takes subject, seq_len`,
		"/saves?driver=570.1":        `no parameter "driver"`,
		"/?seq_len=128&seq_len=200":  "several values for seq_len",
		"/?kind=foo":                 "kind must be allocator or device",
		"/?format=csv":               `no parameter "format"`,
		"/stream?empty_cache=yes":    "empty_cache must be true or false",
		"/stream?order=longest":      "order must be any or",
		"/sweeps?format=json":        "format must be csv",
		"/sweeps?card=L4":            `no parameter "card"; it takes id, name, gpu`,
		"/sweeps/s1?from=abc":        "from must be a whole number",
		"/compare?driver=570.1":      `no parameter "driver"`,
		"/coefficients?seq_len=1024": `no parameter "seq_len"`,
		"/plan?gpu=L4":               "takes no parameters",
	} {
		got := n.ask("GET", path, "", nil)
		if got.status != http.StatusBadRequest || !strings.Contains(html.UnescapeString(got.body), want) {
			t.Errorf("%s is %d, want 400 with %q:\n%s", path, got.status, want, got.body)
		}
	}
	n.shows("/?seq_len=%2B128", `value="128" required`, "<noscript><p", "For esmfold", "all drivers", "length 128")
	n.shows("/?answer&card=Foo", "is not known. Choose one from the menu")
	n.shows("/stream?answer&card=Foo", "is not known. Choose one from the menu")
}

func TestThePagesTakeTheirOwnLinksAndFields(t *testing.T) {
	n, _ := newFleet(t)
	link := regexp.MustCompile(`href="([^"#]*)\?([^"#]*)`)
	field := regexp.MustCompile(`<(?:input|select|button)[^>]* name="(\w+)"`)
	paths := []string{"/", "/stream", "/sweeps", "/sweeps/rollout", "/rollouts", "/compare", "/coefficients"}
	tried := map[string]bool{}
	for _, path := range paths {
		page := n.shows(path)
		var addresses []string
		for _, m := range link.FindAllStringSubmatch(page, -1) {
			target := m[1]
			if target == "" {
				target = path
			}
			query := html.UnescapeString(m[2])
			shape := regexp.MustCompile(`=[^&]*|/cells/[^?]*`).ReplaceAllString(target+"?"+query, "")
			if !tried[shape] {
				addresses = append(addresses, target+"?"+query)
			}
			tried[shape] = true
		}
		withFields := path + "?live"
		for _, m := range field.FindAllStringSubmatch(page, -1) {
			withFields += "&" + m[1] + "="
		}
		for _, address := range append(addresses, withFields) {
			if got := n.ask("GET", address, "", nil); got.status == http.StatusBadRequest {
				t.Errorf("%s leads to %s, which is refused:\n%s", path, address, got.body)
			}
		}
	}
}

func TestARunSaysThatItLacksTheCapOfTheAddress(t *testing.T) {
	n, _ := newFleet(t)
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := "/runs/" + string(n.View().Records.Get(key).Recording().Trace.Digest)
	for _, text := range []string{"abc", "9GiB", "0", "-2"} {
		n.shows(run+"?quota="+text, "quota is in MiB, and must be a whole number")
	}
	for _, text := range []string{"5", "99999", "10701"} {
		n.shows(run+"?quota="+text, "does not have the cap of "+text+" MiB")
	}
	for _, query := range []string{"", "?quota=10700"} {
		if strings.Contains(n.shows(run+query, "Cap on"), "does not have the cap") {
			t.Errorf("%q is said to ask for a cap that the chart lacks", query)
		}
	}
}
