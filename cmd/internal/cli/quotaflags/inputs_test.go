package quotaflags

import (
	"bytes"
	"compress/gzip"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

func TestScanLengths(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write([]byte(">a\nMKV\n"))
	z.Close()
	for text, want := range map[string]string{
		">a 12\r\nMKV\r\nla*\r\n\r\n>empty\n>b\nM-K": "2,5", "\ufeff>a\rMK\rV\r": "3", packed.String(): "3", "\xff\xfe6\x004\x00\n\x00": "64",
		">a\n" + strings.Repeat("A", 70000): "70000", "# night\nlength\n128\n64\n128\n": "64,128", "id,seq_len\nP1,77\n": "77", "1\t250\t4\t60\t61\n": "250",
	} {
		if got, err := new(Content).scan(strings.NewReader(text), io.Discard); err != nil || got.String() != want {
			t.Errorf("%.40q: %s, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		"": "no length", ">a\n": "no length", "64\nMKV\n": "line 2", "1,024\n": "line 1", "900 100\n": "line 1", "-3": "between 1",
		">a\nM(K": "not a residue", packed.String()[:packed.Len()-4]: "unexpected EOF",
	} {
		if got, err := new(Content).scan(strings.NewReader(text), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}

// FuzzLengths: what is read here, the coordinator reads alike.
func FuzzLengths(f *testing.F) {
	for _, seed := range []string{">a\nMKV\n", "len\n3\n4\n", "60..384,7"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		lengths, err := new(Content).scan(strings.NewReader(text), io.Discard)
		if err != nil {
			lengths, _ = answer.ParseLengths(text)
		}
		if again, _ := answer.ParseLengths(lengths.String()); !slices.Equal(again, lengths) {
			t.Errorf("%v became %v", lengths, again)
		}
	})
}
