package shelltest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"pgregory.net/rapid"
)

func (p *plugin) compareOnAScript(t *rapid.T) {
	script := drawScript(t)
	want, err := listCommands(script)
	if err != nil {
		t.Fatalf("the script is not valid: %v\n%s", err, script)
	}

	got, isReadable := p.parse(t, script)
	if !isReadable || !slices.Equal(got, want) {
		t.Fatalf("readable: %t, with the commands\n%q, and not\n%q, in\n%s", isReadable, got, want, script)
	}
}

func TestTheParserFindsTheCommandsOfGeneratedScripts(t *testing.T) {
	rapid.Check(t, loadPlugin(t).compareOnAScript)
}

func FuzzGeneratedScripts(f *testing.F) {
	f.Add([]byte(strings.Repeat("a script's choices", 100)))
	f.Fuzz(rapid.MakeFuzz(loadPlugin(f).compareOnAScript))
}

// site is a plugin with a table that gives jobs two shards.
type site struct {
	*plugin
	tables string
}

func newSite(t testing.TB) site {
	s := site{loadPlugin(t), t.TempDir()}
	if err := os.Mkdir(filepath.Join(s.tables, "gpu"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"gpu/job.tsv": "oomfleet-slurm-table/1\t9999999999\t1 to 1\t\n1\tshard:2\tcapped\tOOMFLEET_CAP=1\n",
		"slurm.conf":  "PartitionName=gpu\n",
	} {
		if err := os.WriteFile(filepath.Join(s.tables, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("SLURM_CONF", filepath.Join(s.tables, "slurm.conf"))
	return s
}

func (s site) submit(t failer, script string) string {
	return s.call(t, "submit", "#!/bin/bash\n"+script, lua.LString(s.tables))
}

const unchanged = "gres/gpu:1 same job unchanged: the plugin cannot read the script"

// checkAnyText fails if the parser hangs or breaks, or if a job whose script it refuses is changed.
func (s site) checkAnyText(t failer, script string) {
	if _, isReadable := s.parse(t, script); isReadable {
		return
	}
	if answer := s.submit(t, script); !strings.HasPrefix(answer, unchanged) {
		t.Fatalf("%s, for the script\n%s", answer, script)
	}
}

func TestDamagedScriptsAreReadOrLeftAlone(t *testing.T) {
	s := newSite(t)
	rapid.Check(t, func(t *rapid.T) { s.checkAnyText(t, drawDamagedScript(t)) })
}

func FuzzAnyScript(f *testing.F) {
	for seed := range 30 {
		f.Add(rapid.Custom(drawScript).Example(seed))
	}
	s := newSite(f)
	f.Fuzz(func(t *testing.T, script string) {
		const longest = 4096 // the plugin refuses what is much longer for its length
		s.checkAnyText(t, script[:min(len(script), longest)])
	})
}

func TestAJobKeepsItsGPUUnlessItsScriptIsRead(t *testing.T) {
	s := newSite(t)
	if answer := s.submit(t, "python job.py\n"); !strings.HasPrefix(answer, "gres/shard:2 edited") {
		t.Fatalf("a plain script: %s", answer)
	}

	for _, line := range []string{
		"echo 'a", `echo "a`, "echo `a", "echo $(a", "echo ${a", "echo $'a", "echo )", "a=(b", "{ a", "if a; then b",
		"for a in b; do c", "case a in b) c", "echo >", "echo `echo 'a`", "coproc python job.py",
		strings.Repeat("( ", 50) + strings.Repeat(") ", 50),
		"echo " + strings.Repeat("$((", 50) + strings.Repeat("))", 50),
	} {
		if answer := s.submit(t, "python job.py\n"+line); !strings.HasPrefix(answer, unchanged+" near line 3:") {
			t.Errorf("%s: %s", line, answer)
		}
	}
}

func TestWorkGrowsNoFasterThanTheScript(t *testing.T) {
	p := loadPlugin(t)
	p.countSearches(t)
	for _, piece := range []string{
		"a ", "a;", "1", "(", "$(", "$((", "${", "`", "'", `"`, "\\", "{ ", "a=(", "@(", "<<a ", "<<a\n$(", "<<a\na\n",
		`((a "(");:);`, `$((a "("););`, "[[ a ]] ", "for ", "function ", "#", "\\\n",
	} {
		const few, factor = 50, 3
		p.parse(t, strings.Repeat(piece, few))
		short := p.steps
		p.parse(t, strings.Repeat(piece, few*factor))
		if p.steps > short*factor*11/10 {
			t.Errorf("%q takes %d steps, and %d at %d times the length", piece, short, p.steps, factor)
		}
	}
}
