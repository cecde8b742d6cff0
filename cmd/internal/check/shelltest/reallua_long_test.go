//go:build long

package shelltest

import (
	"os/exec"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestRealLuasReadScriptsAsGopherLuaDoes(t *testing.T) {
	p := loadPlugin(t)
	var scripts, want []string
	for seed := range 100 {
		scripts = append(scripts, rapid.Custom(drawScript).Example(seed), rapid.Custom(drawDamagedScript).Example(seed))
	}
	for _, script := range scripts {
		want = append(want, p.call(t, "parse", script))
	}

	for _, program := range []string{"lua5.1", "lua5.4"} {
		command := exec.CommandContext(t.Context(), program, "testdata/parse_all.lua", pluginFolder)
		command.Stdin = strings.NewReader(strings.Join(scripts, "\x01") + "\x01")
		out, err := command.CombinedOutput()
		got := strings.Split(string(out), "\x01")
		if err != nil || len(got) != len(scripts)+1 {
			t.Fatalf("%s, which .ci/install provides: %v\n%s", program, err, got[len(got)-1])
		}
		for i, script := range scripts {
			if got[i] != want[i] {
				t.Errorf("%s gives %q, and not %q, for\n%s", program, got[i], want[i], script)
			}
		}
	}
}
