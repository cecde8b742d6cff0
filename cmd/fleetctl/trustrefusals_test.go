//go:build long

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestThatNothingFitsIsSaidOnlyIfItIsTrusted(t *testing.T) {
	ways := map[string]wayToAsk{}
	for _, route := range []string{
		"/v1/quota/max-batch?seq_len=LENGTH&quota_bytes=1GiB",
		"/v1/quota/replicas?seq_len=LENGTH&card_memory_bytes=1073741824",
	} {
		ways[route] = askRoute(route)
	}
	const command = "quota max-batch --seq-len=LENGTH --quota=1GiB --json"
	ways[command] = askCommand(command)
	for _, s := range listSituations(t) {
		for name, ask := range ways {
			if s.isDown {
				continue
			}
			t.Run(s.name+"/"+name, func(t *testing.T) {
				t.Setenv("OOMFLEET_SERVER", s.server)
				for _, o := range []option{byDefault, allowUntrusted, production} {
					why := s.refusalUnder(o)
					said := ask(t, s, o).said
					if strings.Contains(said, "MiB") != (why == "") || !strings.Contains(said, why) {
						t.Errorf("with the option %q, got %s", o, said)
					}
				}
			})
		}
	}
}

func TestARefusalForProductionOffersNoWayOutThatIsRefusedToo(t *testing.T) {
	w := withFormulas(quotatest.NewMeasured(t, traceDir), proto.Range{128, sweptLength})
	sweepJob(w, proto.OriginSimulated, quotatest.GPU, quotatest.Driver, 4*proto.GiB)
	t.Setenv("OOMFLEET_SERVER", startServer(t, newHandler(t, alone{World: w}, alone{World: w})))
	for command, wayOut := range map[string]string{
		"quota recommend --seq-len=384 --gpu=T4":                         "--card-memory",
		"quota recommend --seq-len=384 --param=stem=float32":             "--server none",
		"quota recommend --seq-len=256 --workload=job --origin=measured": "--origin simulated",
		"coefficients get --workload=job --origin=measured":              "origin to one of these",
	} {
		for flag, want := range map[string]bool{"--production=false": true, "--production": false} {
			out, errs, _ := fleetctl(t, append(strings.Fields(command), flag)...)
			if strings.Contains(out+errs, wayOut) != want {
				t.Errorf("%s %s says %s%s", command, flag, out, errs)
			}
		}
	}
}

// These fleets have only formulas for the peaks, as after an import.
func TestAFormulaForProductionIsRefusedForItsOriginBeforeItsTarget(t *testing.T) {
	for want, w := range map[string]*quotatest.World{
		"it is simulated":              quotatest.New(t, traceDir),
		"the formulas are fitted when": quotatest.NewMeasured(t, traceDir),
	} {
		server := startServer(t, newHandler(t, alone{World: w}, alone{World: w}))
		for _, route := range []string{"/v1/formula?", "/v1/coefficients?", "/v1/coefficients?target=cap&seq_len=9&"} {
			_, body := getText(t, server+route+"production=true")
			if !strings.Contains(body, want) {
				t.Errorf("%s gives %s, want %q", route, body, want)
			}
		}
	}
}

func TestASlurmTableOutlivesATypingErrorButNotItsResults(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", listSituations(t)[0].server)
	file := filepath.Join(t.TempDir(), "esmfold.tsv")
	write := func(flags ...string) (table, errs string, code int) {
		args := []string{"slurm", "table", "--from=128", "--to=128", "--shards-per-gpu=140", "-o", file}
		_, errs, code = fleetctl(t, slices.Concat(args, flags)...)
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err, errs)
		}
		return string(text), errs, code
	}
	old, errs, code := write()
	if code != exitcode.OK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	for _, mistake := range []string{"--gpu=H20O", "--workload=esmfld", "--driver=58O", "--param=stem=bfloat61"} {
		table, errs, code := write(mistake)
		if table != old || code != exitcode.Usage || !strings.Contains(errs, "stays as it is") {
			t.Errorf("%s: after the exit code %d and %s, the table is %q", mistake, code, errs, table)
		}
	}

	emptied := alone{World: quotatest.NewMeasured(t, traceDir)}
	emptied.Machine = registry.New()
	t.Setenv("OOMFLEET_SERVER", startServer(t, newHandler(t, emptied, emptied)))
	if table, errs, code := write(); code != exitcode.Usage || !strings.Contains(table, "\n128\t-\t") {
		t.Errorf("after the exit code %d and %s, the table is %q", code, errs, table)
	}
}
