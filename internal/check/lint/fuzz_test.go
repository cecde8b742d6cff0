package lint

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// fuzzed names, for bytes that come from outside, the targets that feed them to their
// reader. CI runs their seed inputs, and the nightly run fuzzes them; for longer,
// make fuzz FUZZ=FuzzExpand FUZZTIME=5m.
// A find prints its input and how to run it again: keep a small one under
// testdata/fuzz with the mend.
var fuzzed = map[string][]string{
	"trace files (Parquet), and what they say of their run": {"storage/trace FuzzDecode", "storage/trace FuzzMeta"},
	"memory snapshots of PyTorch (pickles)":                 {"storage/trace/snapshot FuzzRead"},
	"events of a trace: compiled, checked, replayed, swept": {"allocator FuzzEvents", "allocator FuzzReplay"},
	"recordings that programs are built from":               {"allocator FuzzBuild"},
	"programs (JSON)":    {"allocator FuzzFamily", "internal/cli/program FuzzProgram"},
	"allocator settings": {"allocator FuzzParseSettings"},
	"amounts: 11012MiB":  {"proto FuzzParseBytes", "internal/cli/trace FuzzFlags"},
	"events and requests of a runner (its protocol), whole and in pieces": {"agent/runner FuzzParseEvent", "agent/runner FuzzPipe"},
	"reports of recorded programs":                                        {"agent/recorder FuzzParseReport"},
	"texts and logs of errors, whole and in pieces":                       {"internal/cli/doctor FuzzLog", "agent/outcome FuzzRead", "agent/outcome FuzzReadLog"},
	"/proc and control groups":                                            {"agent/child FuzzProc"},
	"FASTA files and lists of lengths":                                    {"internal/cli/quotaflags FuzzLengths"},
	"files of the outbox":                                                 {"agent FuzzOutbox"},
	"matrix files and overrides (YAML)":                                   {"matrix FuzzExpand"},
	"the configuration (YAML)":                                            {"internal/fleet/config FuzzParse"},
	"requests to the API: paths, queries, bodies, headers":                {"coordinator/api FuzzRequest"},
	"answers of the API and its stream of events, in the Go client":       {"coordinator/api FuzzAnswer"},
	"admission reviews of Kubernetes":                                     {"internal/fleet/webhook FuzzReview"},
	"the token file":                                                      {"coordinator/api FuzzTokenFile"},
	"tasks, results, control messages":                                    {"queue/natsq FuzzMessages"},
	"seeds of nkeys":                                                      {"queue/natsq FuzzSeed"},
	"entries of the log, packed and plain":                                {"storage/raftnode FuzzUnpack", "storage/registry FuzzDecodeCommand"},
	"questions on the raft port, noted addresses":                         {"storage/raftnode FuzzAsked"},
	"snapshots and backups":                                               {"storage/registry FuzzRestore", "internal/cli/cluster FuzzBackup"},
	"coefficients (JSON)":                                                 {"coordinator FuzzImport", "internal/cli/fit FuzzCoefficients", "internal/cli/fit FuzzImport"},
	"tables of runs (CSV, Markdown, JSON, .xlsx)":                         {"fit/runtable FuzzRead", "internal/cli/fit FuzzFitRuns"},
	"documents of sweeps":                                                 {"internal/cli/matrix FuzzReport"},
}

// TestFuzzTargets: fuzzed has every target that there is, and no other.
func TestFuzzTargets(t *testing.T) {
	told := map[string]bool{}
	for _, targets := range fuzzed {
		for _, target := range targets {
			told[target] = true
		}
	}
	target := regexp.MustCompile(`(?m)^func (Fuzz[A-Za-z]+)\(`)
	there := map[string]bool{}
	err := filepath.WalkDir("../../..", func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		code, err := os.ReadFile(path)
		for _, name := range target.FindAllStringSubmatch(string(code), -1) {
			there[strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "../../../")+" "+name[1]] = true
		}
		return err
	})
	if err != nil || len(there) < 20 {
		t.Fatalf("%d targets found, %v", len(there), err)
	}
	if !maps.Equal(told, there) {
		t.Errorf("fuzzed has\n%s\nthere are\n%s", strings.Join(slices.Sorted(maps.Keys(told)), "\n"), strings.Join(slices.Sorted(maps.Keys(there)), "\n"))
	}
}
