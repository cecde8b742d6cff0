//go:build long

package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

func listRoutesWithAmounts() []string {
	return []string{
		"/v1/quota?seq_len=LENGTH",
		"/v1/quota/stream/LENGTH?skip_no_retry=true",
		"/v1/quota/max-seq-len?quota_bytes=QUOTA",
		"/v1/quota/max-batch?seq_len=LENGTH&quota_bytes=QUOTA",
		"/v1/quota/replicas?seq_len=LENGTH",
		"/v1/quota/replicas/LENGTH?skip_no_retry=true",
		"/v1/quota/compare?seq_len=384&with=seq_len=LENGTH",
		"/v1/formula?seq_len=LENGTH",
		"/v1/coefficients?seq_len=LENGTH",
	}
}

// listCommandsWithAmounts leaves out slurm table and webhook, whose amounts do not go to standard output.
func listCommandsWithAmounts() []string {
	return []string{
		"quota recommend --seq-len=LENGTH",
		"quota recommend --seq-len=LENGTH --json",
		"quota recommend --seq-len=LENGTH --format=env",
		"quota recommend --seq-len=LENGTH --format=slurm",
		"quota recommend --seq-len=LENGTH --format=kubernetes",
		"quota max-seq-len --quota=QUOTA",
		"quota max-seq-len --quota=QUOTA --json",
		"quota max-batch --seq-len=LENGTH --quota=QUOTA",
		"quota max-batch --seq-len=LENGTH --quota=QUOTA --json",
		"quota replicas --seq-len=LENGTH",
		"quota replicas --seq-len=LENGTH --json",
		"coefficients get --seq-len=LENGTH",
		"coefficients get --seq-len=LENGTH --json",
		"run --seq-len=LENGTH --gpu=H200 -- printenv OOMFLEET_CAP_BYTES",
	}
}

// reply is what somebody gets who asks.
type reply struct {
	// isEstimate says that a screen shows an amount which is not for use.
	hasAmount, isEstimate bool
	// said has the reasons.
	said string
}

// wayToAsk asks once.
type wayToAsk func(t *testing.T, s situation, o option) reply

// TestWhoGetsAnAmount holds each way of asking against each situation, under each option.
func TestWhoGetsAnAmount(t *testing.T) {
	ways := map[string]wayToAsk{"slurm table": askSlurm, "webhook": askWebhook}
	for _, route := range listRoutesWithAmounts() {
		ways[route] = askRoute(route)
	}
	for _, command := range listCommandsWithAmounts() {
		ways[command] = askCommand(command)
	}
	for _, s := range listSituations(t) {
		for name, ask := range ways {
			t.Run(s.name+"/"+name, func(t *testing.T) {
				t.Setenv("OOMFLEET_SERVER", s.server)
				for _, o := range []option{byDefault, allowUntrusted, production} {
					s.wantReply(t, o, isScreen(name), ask(t, s, o))
				}
			})
		}
	}
}

func (s situation) wantReply(t *testing.T, o option, isOnScreen bool, got reply) {
	t.Helper()
	why := s.refusalUnder(o)
	hasOnlyAnEstimate := why != "" && s.ifAllowed == ""
	wantsEstimate := isOnScreen && o == byDefault && hasOnlyAnEstimate
	isSaid := wantsEstimate || strings.Contains(got.said, why)
	if got.hasAmount != (why == "") || got.isEstimate != wantsEstimate || !isSaid {
		t.Errorf("with the option %q, got %+v, want the refusal %q", o, got, why)
	}
}

func isScreen(way string) bool {
	isCommand := strings.HasPrefix(way, "quota ") || strings.HasPrefix(way, "coefficients ")
	return isCommand && !strings.Contains(way, "--json") && !strings.Contains(way, "--format")
}

func askRoute(route string) wayToAsk {
	return func(t *testing.T, s situation, o option) reply {
		address := s.server + s.fill(route) + "&driver=" + quotatest.Driver
		if s.origin != "" {
			address += "&origin=" + s.origin
		}
		if o != byDefault {
			address += "&" + string(o) + "=true"
		}
		status, body := getText(t, address)
		hasAmount := regexp.MustCompile(`"reserve_bytes"|"terms"`).MatchString(body)
		if hasAmount != (status == http.StatusOK) {
			t.Errorf("the status is %d for %.300s", status, body)
		}
		if isRetried := status == http.StatusServiceUnavailable; isRetried != (s.isLeaderless && o != allowUntrusted) {
			t.Errorf("the status is %d, and only a coordinator without a leader sends clients to the next", status)
		}
		return reply{hasAmount: hasAmount, said: body}
	}
}

func getText(t *testing.T, address string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "no coordinator answers"
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func listFlags(s situation, o option) []string {
	flags := []string{"--driver=" + quotatest.Driver}
	if s.origin != "" {
		flags = append(flags, "--origin="+s.origin)
	}
	if o != byDefault {
		flags = append(flags, "--"+strings.ReplaceAll(string(o), "_", "-"))
	}
	return flags
}

func (s situation) wantExitCode(t *testing.T, got int, hasAmount bool) {
	t.Helper()
	want := exitcode.Usage
	switch {
	case hasAmount:
		want = exitcode.OK
	case s.isDown, s.isLeaderless:
		want = exitcode.Failed
	}
	if got != want {
		t.Errorf("the exit code is %d, want %d", got, want)
	}
}

func askCommand(line string) wayToAsk {
	return func(t *testing.T, s situation, o option) reply {
		command, job, _ := strings.Cut(s.fill(line), " -- ")
		args := slices.Concat(strings.Fields(command), listFlags(s, o), strings.Fields(job))
		out, errs, code := fleetctl(t, args...)
		hasAmount := regexp.MustCompile(`\d{4}`).MatchString(out)
		if hasAmount && code == exitcode.Partial {
			if strings.Contains(out, "fleetctl run") || !strings.Contains(strings.ToLower(out+errs), "warning") {
				t.Errorf("an estimate has a line to paste, or no warning: %s%s", out, errs)
			}
			return reply{isEstimate: true}
		}
		if !hasAmount && out != "" {
			t.Errorf("a refusal prints %q", out)
		}
		s.isLeaderless = s.isLeaderless && o != allowUntrusted // which takes its word
		s.wantExitCode(t, code, hasAmount)
		return reply{hasAmount: hasAmount, said: errs}
	}
}

// askSlurm writes a table over an old one, which only a fleet that is down or has no leader may leave in place.
func askSlurm(t *testing.T, s situation, o option) reply {
	const old = "oomfleet-slurm-table/1\tthe old table\n"
	file := filepath.Join(t.TempDir(), "esmfold.tsv")
	if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields(s.fill("slurm table --from=LENGTH --to=LENGTH --shards-per-gpu=140 --output"))
	out, errs, code := fleetctl(t, slices.Concat(args, []string{file}, listFlags(s, o))...)
	table, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	hasAmount := strings.Contains(string(table), "\tshard:")
	s.wantExitCode(t, code, hasAmount)
	if isKept := string(table) == old; isKept != (code == exitcode.Failed) || hasAmount == (out == "") {
		t.Errorf("after the exit code %d and %q, the table is %q", code, out, table)
	}
	if _, why, isRefused := strings.Cut(string(table), s.fill("\nLENGTH\t-\t")); isRefused {
		return reply{hasAmount: hasAmount, said: why}
	}
	return reply{hasAmount: hasAmount, said: errs}
}

func askWebhook(t *testing.T, s situation, o option) reply {
	admit := startWebhookWith(t, listFlags(s, o)...)
	patch := admit(s.fill(`"oomfleet/workload": "esmfold", "oomfleet/seq-len": "LENGTH"`))
	hasAmount := strings.Contains(patch, "/spec/")
	if hasAmount == strings.Contains(patch, "skipped") {
		t.Errorf("the pod gets %s", patch)
	}
	return reply{hasAmount: hasAmount, said: patch}
}

func TestEveryRouteWithAQuotaOrAFormulaIsInTheTable(t *testing.T) {
	serveWorld(t, traceDir)
	var document struct {
		Paths map[string]struct {
			Get struct{ Responses map[string]json.RawMessage }
		}
	}
	_, text := getText(t, os.Getenv("OOMFLEET_SERVER")+"/openapi.json")
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	givesAmount := regexp.MustCompile(`/(Recommendation|Largest|Replicas|SideBySide|CoefficientList)"`)
	var want, got []string
	for path, item := range document.Paths {
		if givesAmount.Match(item.Get.Responses["200"]) {
			want = append(want, strings.Replace(path, "{lengths}", "LENGTH", 1))
		}
	}
	for _, route := range listRoutesWithAmounts() {
		path, _, _ := strings.Cut(route, "?")
		got = append(got, path)
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the table has %q, and the API %q", got, want)
	}
}

func TestProductionNeverUsesTheBuiltInData(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", "")
	if (&cli.App{Production: true}).HasNoFleet(t.Context()) {
		t.Error("the built-in data answers for a fleet on this machine that is down")
	}
	t.Setenv("OOMFLEET_SERVER", "none")
	s := situation{length: sweptLength, quota: sweptQuota}
	for _, command := range append(listCommandsWithAmounts(), "coefficients export") {
		if got := askCommand(command)(t, s, production); got.hasAmount || !strings.Contains(got.said, "needs a fleet") {
			t.Errorf("%s gives %+v", command, got)
		}
	}
}

func TestTheBuiltInDataAnswersAProgramOnlyIfItIsNamed(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", "none")
	s := situation{length: sweptLength, quota: sweptQuota}
	for _, command := range listCommandsWithAmounts() {
		if strings.HasPrefix(command, "coefficients") { // it has no formulas
			continue
		}
		onOtherCard := strings.Replace(command, "--gpu=H200", "", 1)
		onOtherCard = strings.Replace(onOtherCard, " --", " --gpu=L40S --", 1)
		if got := askCommand(onOtherCard)(t, s, byDefault); !got.hasAmount {
			t.Errorf("%s gives %+v", onOtherCard, got)
		}
	}

	t.Setenv("OOMFLEET_SERVER", listSituations(t)[0].server)
	unswept := []string{"quota", "recommend", "--seq-len=384", "--param=stem=float32", "--json", "--allow-untrusted"}
	out, errs, code := fleetctl(t, unswept...)
	if out != "" || code != exitcode.Usage || !strings.Contains(errs, "--server none") {
		t.Errorf("exit code %d: %s%s", code, out, errs)
	}
}

func TestProductionOffersNoEstimates(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", listSituations(t)[0].server)
	args := []string{"quota", "recommend", "--seq-len=384", "--driver=" + quotatest.Driver, "--explain", "--json"}
	for flag, want := range map[string]bool{"--production=false": true, "--production": false} {
		out, errs, _ := fleetctl(t, append(args, flag)...)
		if strings.Contains(out, `"estimated"`) != want || !strings.Contains(out, `"loading"`) {
			t.Errorf("%s: %s%s", flag, out, errs)
		}
	}
}

func TestAnOptionWithoutAValueIsRefused(t *testing.T) {
	serveWorld(t, traceDir)
	for _, parameter := range []string{"production", "production=", "production=yes", "allow_untrusted="} {
		status, body := getText(t, os.Getenv("OOMFLEET_SERVER")+"/v1/quota?seq_len=384&"+parameter)
		if status != http.StatusUnprocessableEntity || !strings.Contains(body, "bad_request") {
			t.Errorf("%s gives %d and %.200s", parameter, status, body)
		}
	}
}

func TestRunHasNoProductionForAGivenCap(t *testing.T) {
	out, errs, code := fleetctl(t, "run", "--production", "--cap=1GiB", "echo", "started")
	if out != "" || code != exitcode.Usage || !strings.Contains(errs, "--production has no effect") {
		t.Errorf("exit code %d: %s%s", code, out, errs)
	}
}

func TestASlurmTableHasOnlyItsTrustedRows(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", listSituations(t)[0].server)
	file := filepath.Join(t.TempDir(), "esmfold.tsv")
	_, errs, code := fleetctl(t, "slurm", "table", "--driver="+quotatest.Driver, "--output", file,
		"--from=64", "--to=128", "--step=64")
	table, err := os.ReadFile(file)
	if code != exitcode.OK || err != nil {
		t.Fatalf("exit code %d, %s, %v", code, errs, err)
	}
	const refusal = "\t-\tthe answer is not trusted"
	for _, row := range []string{"64" + refusal, "128\tgpu:1\t", "64..128" + refusal} {
		if !strings.Contains(string(table), "\n"+row) {
			t.Errorf("no row begins with %q:\n%s", row, table)
		}
	}
	if !strings.Contains(errs, "jobs keep their whole GPU at 1 length") {
		t.Errorf("the operator is told only %q", errs)
	}
}

// Beyond the sweep, only one of the formula's two pieces is not trusted.
func TestAWholeFormulaIsPulledForProductionOnlyIfEachPieceIsSafe(t *testing.T) {
	for _, s := range listSituations(t) {
		t.Setenv("OOMFLEET_SERVER", s.server)
		isSafe := s.forProduction == ""
		file := filepath.Join(t.TempDir(), "formulas.csv")
		_, errs, code := fleetctl(t, "coefficients", "export", "--production", "--format=csv", "--output", file)
		s.wantExitCode(t, code, isSafe)
		table, err := os.ReadFile(file)
		if (err == nil) != isSafe || strings.Contains(string(table), ",false\n") {
			t.Errorf("%s: export writes %q, and says %s", s.name, table, errs)
		}
		_, err = formula.Client{}.Fetch(t.Context(), formula.Query{Driver: quotatest.Driver, Production: true})
		isRefused := errors.Is(err, formula.ErrNotForProduction)
		if (err == nil) != isSafe || isRefused != (!isSafe && !s.isDown) {
			t.Errorf("%s: the Go client gives %v", s.name, err)
		}
	}
}

func TestASimulationBesideAMeasurementDoesNotKeepItFromProduction(t *testing.T) {
	w := withFormulas(quotatest.NewMeasured(t, traceDir), proto.Range{128, sweptLength})
	sweepJob(w, proto.OriginSimulated, quotatest.GPU, "0.0.0-virtual", 4*proto.GiB)
	node := alone{World: w}
	serve(t, apiserver.Deps{ID: "a", Sweeps: node, Registry: node, Traces: w, Agents: node})
	out, errs, code := fleetctl(t, "coefficients", "get", "--production", "--json")
	if code != exitcode.OK || !strings.Contains(out, `"measured"`) || strings.Contains(out, "simulated") {
		t.Errorf("exit code %d: %.300s%s", code, out, errs)
	}
}
