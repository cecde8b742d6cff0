package web_test

import (
	"archive/zip"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func (n *node) sendFASTA(text string, header http.Header) answer {
	n.Helper()
	header.Set("Content-Type", "multipart/form-data; boundary=cut")
	return n.ask("POST", "/plan", "--cut\r\nContent-Disposition: form-data; name=\"file\"; filename=\"<b>.fasta\"\r\n\r\n"+text+
		"\r\n--cut\r\nContent-Disposition: form-data; name=\"gpu\"\r\n\r\nT4\r\n--cut--\r\n", header)
}

func TestPlanPage(t *testing.T) {
	n := newNode(t, true)
	reader := http.Header{"Authorization": {"Bearer " + n.token.Reveal()}}
	page := n.sendFASTA(">a\nMKV\n><b>giant\n"+strings.Repeat("M", 2000), reader)
	for _, want := range []string{"fit the T4", "1 of 2", "&lt;b&gt;giant", "40 GB", `<rect class="m-unfit"`} {
		if page.status != http.StatusOK || !strings.Contains(page.body, want) || strings.Contains(page.body, "<b>") {
			t.Fatalf("no %q in %d %s", want, page.status, page.body)
		}
	}
	link := regexp.MustCompile(`/plan/\w+/plan.zip`).FindString(page.body)
	file := n.ask("GET", link, "", reader).body
	archive, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	if part, err := fs.ReadFile(archive, "plan/parts/card0-01.fasta"); string(part) != ">a\nMKV\n" {
		t.Errorf("%q, %v", part, err)
	}
	for name, c := range map[string]struct {
		got  answer
		want int
	}{
		"download without a token": {n.ask("GET", link, "", nil), http.StatusSeeOther},
		"upload without a token":   {n.sendFASTA(">a\nM", http.Header{}), http.StatusSeeOther},
		"unknown plan":             {n.ask("GET", "/plan/x/plan.zip", "", reader), http.StatusNotFound},
		"not FASTA":                {n.sendFASTA("%PDF", reader), http.StatusUnprocessableEntity},
		"too many proteins":        {n.sendFASTA(strings.Repeat(">a\nM\n", 100_001), reader), http.StatusUnprocessableEntity},
	} {
		if c.got.status != c.want {
			t.Errorf("%s: %d %s", name, c.got.status, c.got.body)
		}
	}
}

func TestPlanPageTakesFreeMemory(t *testing.T) {
	n := newNode(t, true)
	for memory, want := range map[string]string{"": "2 of 2", "10GiB": "1 of 2", "20GiB": "the free memory is more than", "much": "check the GPU and its free memory"} {
		field := "\r\n--cut\r\nContent-Disposition: form-data; name=\"memory\"\r\n\r\n" + memory
		page := n.sendFASTA(">a\nMKV\n>b\n"+strings.Repeat("M", 490)+field, http.Header{"Authorization": {"Bearer " + n.token.Reveal()}})
		if !strings.Contains(page.body, want) {
			t.Errorf("%q: no %q in %s", memory, want, page.body)
		}
	}
}
