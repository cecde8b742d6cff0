package config

import (
	"strings"
	"testing"
)

func TestCommands(t *testing.T) {
	const head = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /traces}
coordinators: [{id: a, raft: "127.0.0.1:7401", api: "http://127.0.0.1:7400", data_dir: /data}]
commands:
  `
	f, err := Parse([]byte(head + `fold: [python, fold.py, "{seq_len}", 1e-4, 010, null, "out=${name}", '{"a": 1}']`))
	if want := `python fold.py {seq_len} 1e-4 010 null 'out=${name}' '{"a": 1}'`; err != nil || f.Commands["fold"].String() != want {
		t.Fatalf("%+v, %v", f, err)
	}
	for text, want := range map[string]string{
		"fold: python fold.py":           "commands.fold: commands do not run in a shell",
		"fold: [python fold.py]":         "put commas between",
		"fold: [python, {seq_len}]":      "item 2 is not a YAML string",
		`fold: [python, "{seq-len}"]`:    "{seq-len} is not a placeholder",
		`fold: ["bin/{program}", a]`:     "is in the program's name",
		`fold: [python, "{command}"]`:    "{command} is reserved",
		`fold: [python, "a\nb"]`:         "line break",
		"fold: []":                       "names no program",
		"esmfold: [python]":              "built-in workload",
		`"a:b": [python]`:                "not a valid command name",
		"fold: [python]\n  fold: [perl]": "duplicate name",
		"- python":                       "must map names to commands",
	} {
		if _, err := Parse([]byte(head + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
