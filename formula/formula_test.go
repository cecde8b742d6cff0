package formula

import (
	"encoding/json"
	"errors"
	"os"
	"testing"
)

// The server's and the Python client's tests read the same file, in coordinator/apiserver.
func TestVectors(t *testing.T) {
	text, err := os.ReadFile("testdata/vectors.json")
	var vectors []struct {
		Name   string
		Terms  []Term
		SeqLen int `json:"seq_len"`
		Batch  int
		Bytes  int64
	}
	if err := errors.Join(err, json.Unmarshal(text, &vectors)); err != nil || len(vectors) == 0 {
		t.Fatalf("no vectors: %v", err)
	}
	for _, v := range vectors {
		f := Formula{Pieces: []Piece{{Terms: v.Terms, Domain: Domain{[2]int{v.SeqLen, v.SeqLen}, [2]int{v.Batch, v.Batch}}}}}
		if got, err := f.Bytes(v.SeqLen, v.Batch); got != v.Bytes || err != nil {
			t.Errorf("%s: got %d, want %d: %v", v.Name, got, v.Bytes, err)
		}
		for _, step := range [][2]int{{-1, 0}, {1, 0}, {0, -1}, {0, 1}} {
			if _, err := f.Bytes(v.SeqLen+step[0], v.Batch+step[1]); !errors.Is(err, ErrOutsideDomain) {
				t.Errorf("%s, moved by %v: %v", v.Name, step, err)
			}
		}
	}
}
