package plaintext_test

import (
	"cmp"
	"encoding/binary"
	"errors"
	"testing"
	"unicode/utf16"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

func wide(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestDecode: one text, as editors save it.
func TestDecode(t *testing.T) {
	const text = "name: größe\nsize: 3\n"
	for name, data := range map[string]string{
		"UTF-8": text, "with a mark": "\ufeff" + text, "Notepad's Unicode": wide(binary.LittleEndian, "\ufeff"+text), "the other order": wide(binary.BigEndian, "\ufeff"+text),
		"an old Mac's lines": "name: größe\rsize: 3\r",
	} {
		if got, err := plaintext.Decode([]byte(data)); err != nil || got != text {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestOtherEncodingsAreNamed(t *testing.T) {
	for data, want := range map[string]error{
		"\xff\xfe\x00\x00n\x00\x00\x00":   plaintext.ErrZeros,
		wide(binary.LittleEndian, "name"): plaintext.ErrZeros,
		wide(binary.BigEndian, "name"):    plaintext.ErrZeros,
		"gr\xf6\xdfe":                     plaintext.ErrLetters,
		"\ufeffgr\xf6\xdfe":               plaintext.ErrLetters,
		"\xff\xfen\x00a":                  plaintext.ErrLetters,
	} {
		text, err := plaintext.Decode([]byte(data))
		if err = cmp.Or(err, plaintext.CheckLetters(text)); !errors.Is(err, want) {
			t.Errorf("%q gives %q and %v", data, text, err)
		}
	}
}

func TestOnlyCommentsInYAMLMayBeUndecoded(t *testing.T) {
	for source, want := range map[string]int{
		"a: größe\n":                       0,
		"# gr\xf6\xdfe\na: 1 # K\xf6ln\n":  0,
		"# gr\xf6\xdfe\na: [\n":            0,
		"# gr\xf6\xdfe\na: K\xf6ln\n":      2,
		"a: 1\nb:\xa02\nc: 3\n":            2,
		"a: 1\nb: [x, 'No. #1 K\xf6ln']\n": 2,
		"a: |\n  # K\xf6ln\n":              1,
	} {
		text, err := plaintext.YAML([]byte(source))
		if got := plaintext.FindUndecodedLine(text); err != nil || got != want {
			t.Errorf("%q: line %d and %v, want line %d", source, got, err, want)
		}
	}
}

// TestPasted: what copying adds is gone, and every line keeps its number.
func TestPasted(t *testing.T) {
	for text, want := range map[string]string{
		"a:\u00a01\n": "a: 1\n", "\u200ba: 1\u202f\n": "a: 1 \n", "```yaml\na: 1\n```\n": "\na: 1\n\n", "\n``` \na: 1\n```": "\n\na: 1\n",
		"```\n": "```\n", "a: |\n  ```\n": "a: |\n  ```\n", "": "",
	} {
		if got := plaintext.Pasted(text); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
