package apiserver_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/formula"
)

func TestClientsReport(t *testing.T) {
	f := newReportFleet(t)
	servers := "http://127.0.0.1:1," + f.follower
	light := formula.Client{Servers: servers, Token: f.tokens["jobs"]}
	full, _ := api.NewClient(servers)
	full, _ = full.With(api.Access{Token: api.TokenOf(f.tokens["jobs"])})
	const script = `import sys; from oomfleet import Fleet
Fleet(sys.argv[1], token=sys.argv[2]).report("failed", cap_bytes=9, seq_len=128, ran_on={"host": "a"},
                                             driver="all", param={"model": "v1"}, env={})`
	for _, setting := range []string{"", "0"} {
		t.Setenv("OOMFLEET_REPORT", setting)
		report := formula.Report{Outcome: formula.CardFull, SeqLen: 128, Cap: 9, Host: "a"}
		if err := light.Report(t.Context(), formula.Query{Driver: "all"}, report); err != nil {
			t.Fatal(err)
		}
		question := apiserver.JobQuestion{Workload: "esmfold", SeqLen: 128, Batch: 1}
		if err := full.Report(t.Context(), api.JobReport{Question: question, Cap: 9, Outcome: "passed"}); err != nil {
			t.Fatal(err)
		}
		reporter := python(t, "-c", script, servers, f.tokens["jobs"])
		reporter.Env = append(reporter.Env, "OOMFLEET_REPORT="+setting)
		if err := reporter.Run(); err != nil {
			t.Fatal(err)
		}
		for _, outcome := range []string{"card_full", "passed", "failed"} {
			if !strings.Contains(f.metrics(), `{outcome="`+outcome+`",workload="esmfold"} 1`) {
				t.Errorf("with OOMFLEET_REPORT=%s, %s is not counted once:\n%s", setting, outcome, f.metrics())
			}
		}
	}
	t.Setenv("OOMFLEET_REPORT", "")
	light.Token = f.tokens["reader"]
	err := light.Report(t.Context(), formula.Query{}, formula.Report{Outcome: formula.Passed, SeqLen: 128, Cap: 9})
	if err == nil || !strings.Contains(err.Error(), "needs the role job") {
		t.Errorf("a read token: %v", err)
	}
}
