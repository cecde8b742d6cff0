package web_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

func TestUploadIsWeighedUnpacked(t *testing.T) {
	var mebibyte bytes.Buffer
	packer := gzip.NewWriter(&mebibyte)
	if _, err := packer.Write(make([]byte, 1<<20)); errors.Join(err, packer.Close()) != nil {
		t.Fatal(err)
	}
	if got := newNode(t, false).send("a.pickle.gz", bytes.Repeat(mebibyte.Bytes(), 129), nil); got.status != http.StatusRequestEntityTooLarge {
		t.Errorf("%d: %s", got.status, got.body)
	}
}

func TestUploadThatCannotBeStored(t *testing.T) {
	n := newNode(t, false)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "gone"))
	if got := n.send("a.pickle", []byte("x"), nil); got.status != http.StatusServiceUnavailable || got.header.Get("Retry-After") == "" || strings.Contains(got.body, "gone") {
		t.Errorf("%d: %s", got.status, got.body)
	}
}
