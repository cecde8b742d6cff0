package config

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

const typedFleet = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /srv/traces}
coordinators:
  - id: gpu_node_1
    raft: 127.0.0.1:7300
    api: http://127.0.0.1:7400
    data_dir: /srv/a
`

// TestAsTyped: a file as people save and paste it is the same configuration.
func TestAsTyped(t *testing.T) {
	want, err := Parse([]byte(typedFleet))
	if err != nil {
		t.Fatal(err)
	}
	notepad := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(typedFleet)) {
		notepad = append(notepad, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"UTF-16": string(notepad), "no-break spaces": strings.ReplaceAll(typedFleet, "    ", "\u00a0\u00a0\u00a0\u00a0"), "fenced": "```yaml\n" + typedFleet + "```\n",
		"YAML's version": "%YAML 1.2\n---\n" + typedFleet + "---\n", "Windows in the West": "# K\xf6ln\r\n" + strings.ReplaceAll(typedFleet, "\n", "\r\n"),
	} {
		if got, err := Parse([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestAPathInWindows1252IsRefused(t *testing.T) {
	_, err := Parse([]byte(strings.Replace(typedFleet, "/srv/a", "/srv/k\xf6ln", 1)))
	if err == nil || !strings.Contains(err.Error(), "line 8: it has characters that are not UTF-8") {
		t.Errorf("%v", err)
	}
}

// TestSecondDocument: what a parser passes over is told.
func TestSecondDocument(t *testing.T) {
	if _, err := Parse([]byte(typedFleet + "---\nqueue: {lease: 5m}\n")); err == nil || !strings.Contains(err.Error(), "line 9: a second document") {
		t.Errorf("%v", err)
	}
	if _, err := Parse([]byte(typedFleet + "---\na: [\n")); err == nil {
		t.Error("a broken second document is passed over")
	}
}

// TestHome: ~ is the home of who reads the file, in every path.
func TestHome(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	text := strings.NewReplacer("/srv/a", "~/fleet/a", "/srv/traces", "$HOME/traces").Replace(typedFleet)
	f, err := Parse([]byte(text))
	if err != nil || f.Coordinators[0].DataDir != filepath.Join(home, "fleet", "a") || f.Traces.Dir != filepath.Join(home, "traces") {
		t.Errorf("%+v, %v", f, err)
	}
	if _, err := Parse([]byte(strings.ReplaceAll(typedFleet, "/srv/a", "~ann/a"))); err == nil || !strings.Contains(err.Error(), "absolute path") {
		t.Errorf("%v", err)
	}
}
