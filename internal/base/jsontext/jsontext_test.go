package jsontext_test

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/base/jsontext"
)

func TestItWritesWhatEncodingJSONDoes(t *testing.T) {
	anyBytes := rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) string { return string(b) })
	text := rapid.OneOf(rapid.String(), rapid.StringMatching(`[ -~]{0,4}`), anyBytes)
	rapid.Check(t, func(t *rapid.T) {
		var v struct {
			Inner struct {
				A string            `json:"a,omitempty"`
				B map[string]string `json:"b,omitempty"`
			} `json:"inner"`
			C string            `json:"c"`
			D map[string]string `json:"d"`
			E int64             `json:"e"`
		}
		v.Inner.A = text.Draw(t, "a")
		v.Inner.B = rapid.MapOf(text, text).Draw(t, "b")
		v.C = text.Draw(t, "c")
		v.D = rapid.MapOf(text, text).Draw(t, "d")
		v.E = rapid.Int64().Draw(t, "e")
		got := jsontext.Begin(nil).Open("inner").TextIfAny("a", v.Inner.A).MapIfAny("b", v.Inner.B).End().
			Text("c", v.C).Map("d", v.D).Number("e", v.E).End()
		want, err := json.Marshal(v)
		if err != nil || string(got) != string(want) {
			t.Fatalf("got %s, want %s (%v)", got, want, err)
		}
	})
}
