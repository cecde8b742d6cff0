package foldplan

import (
	"strings"
	"testing"
)

func TestUnknownResiduesGetANote(t *testing.T) {
	for text, want := range map[string]string{
		">a\nMKV\n>b\nMKVW\n":                      "",
		">a\nMKV\n>only X\nXXX\n":                  "",
		">a\nMKV\n>b\nMKUW\n":                      `structures of "b" (U at 3);`,
		"name,sequence\nc,MK:vxw\n":                `structures of "c" (X at 4);`,
		">a\nMB\n>b\nMZ\n>c\nMO\n>d\nMJ\n>e\nMX\n": `"c" (O at 2) and 2 more;`,
	} {
		in := must(ReadInput(strings.NewReader(text), nil, 100))
		got := strings.Join(in.unknown.addNote(nil), "")
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%q: the note is %q, want %q", text, got, want)
		}
	}
}
