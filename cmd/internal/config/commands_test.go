package config

import (
	"path/filepath"
	"strings"
	"testing"
)

const commandsHead = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /traces}
coordinators: [{id: a, raft: "127.0.0.1:7401", api: "http://127.0.0.1:7400", data_dir: /data}]
commands:
  `

func TestCommands(t *testing.T) {
	const fold = `fold: [python, fold.py, "{seq_len}", 1e-4, 010, null, "out=${name}", '{"a": 1}']`
	f, err := Parse([]byte(commandsHead + fold))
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
		if _, err := Parse([]byte(commandsHead + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestACommandInTwoParts(t *testing.T) {
	f, err := Parse([]byte(commandsHead + `fold: {sweep: [--limit, 010], run: [python, fold.py, "{seq_len}"]}`))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "fleet.yaml")
	if err := f.Write(file); err != nil {
		t.Fatal(err)
	}
	f, err = Read(file)
	if err != nil || f.Commands["fold"].String() != "python fold.py {seq_len} sweep: --limit 010" {
		t.Fatalf("%+v, %v", f, err)
	}

	for text, want := range map[string]string{
		"fold: {run: [python]}":                       "needs both run",
		"fold: {sweep: [--quick]}":                    "needs both run",
		"fold: {run: [], sweep: [--quick]}":           "names no program",
		"fold: {run: [python], sweep: []}":            "would run the real job",
		"fold: {run: [python], swep: [--quick]}":      `unknown key "swep"`,
		"fold: {run: [python], sweep: --quick}":       "commands.fold: sweep: commands do not run in a shell",
		"fold: {run: [python], sweep: [--limit 2]}":   "put commas between",
		"fold: {run: [python a.py], sweep: [--fast]}": "put commas between",
	} {
		if _, err := Parse([]byte(commandsHead + text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
