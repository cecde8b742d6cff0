package config

import (
	"slices"
	"strings"
	"testing"
)

func TestFilesToWatchAndToIgnore(t *testing.T) {
	const head = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /traces}
coordinators: [{id: a, raft: "127.0.0.1:7401", api: "http://127.0.0.1:7400", data_dir: /data}]
files:
  `
	f, err := Parse([]byte(head + `"own:fold": {watch: [weights/*.bin], ignore: [stats.json]}`))
	if err != nil || !slices.Equal(f.Files["own:fold"].Watch, []string{"weights/*.bin"}) {
		t.Fatalf("%+v, %v", f, err)
	}
	for text, want := range map[string]string{
		`fold: {watch: ["a/[b"]}`:     `files.fold: "a/[b" is not a valid pattern`,
		`fold: {ignore: ["**/*.py"]}`: "name the folder",
		`fold: {watch: [""]}`:         "is empty",
		`fold: {watch: [/]}`:          "every file of the machine",
		`fold: {watch: a.txt}`:        "expected a list",
		`fold: {wach: [a.txt]}`:       `unknown key "wach"`,
		`- a.txt`:                     "expected keys with values",
	} {
		if _, err := Parse([]byte(head + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
