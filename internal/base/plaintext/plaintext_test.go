package plaintext_test

import (
	"encoding/binary"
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
		"without a mark": wide(binary.LittleEndian, text), "Windows in the West": "name: gr\xf6\xdfe\nsize: 3\n", "an old Mac's lines": "name: größe\rsize: 3\r",
	} {
		if got, err := plaintext.Decode([]byte(data)); err != nil || got != text {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for name, data := range map[string]string{"UTF-32": "\xff\xfe\x00\x00n\x00\x00\x00", "half a character": "\xff\xfen\x00a"} {
		if got, err := plaintext.Decode([]byte(data)); err == nil {
			t.Errorf("%s: %q", name, got)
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
