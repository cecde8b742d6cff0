//go:build long

package toyfleet

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// verdict is what one reader makes of an answer.
type verdict struct {
	Trusted bool           `json:"trusted"`
	Reasons []proto.Reason `json:"reasons"`
}

func (v verdict) warnings() warning.List { return warning.FromReasons(v.Reasons) }

// readers asks one coordinator in every way that users can.
type readers struct {
	t                *testing.T
	server, fleetctl string
}

func TestEveryReaderAgreesAboutEveryReason(t *testing.T) {
	t.Parallel()
	fleetctl := filepath.Join(t.TempDir(), "fleetctl")
	build := exec.Command("go", "build", "-o", fleetctl, "../../../../cmd/fleetctl")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	for _, definition := range warning.Definitions() {
		t.Run(string(definition.Code), func(t *testing.T) {
			if definition.Code == warning.BuiltIn { // which no fleet gives
				readers{t, "none", fleetctl}.checkBuiltIn()
				return
			}
			fleet := NewReasonFleet(t, definition.Code)
			readers{t, serve(t, fleet), fleetctl}.check(definition, fleet)
		})
	}
}

func TestAPinSaysThatItDoesNotFit(t *testing.T) {
	t.Parallel()
	fleet := NewFleetWithOversizedPin(t)
	var answer struct{ Reasons []proto.Reason }
	readers{t: t, server: serve(t, fleet)}.get("/v1/formula", withEstimates(fleet.Query), &answer)
	if !strings.Contains(fmt.Sprint(answer.Reasons), "does not fit the card") {
		t.Errorf("the answer has only the reasons %q", answer.Reasons)
	}
}

// serve returns the address of a fleet's API.
func serve(t *testing.T, fleet ReasonFleet) string {
	handler, err := apiserver.New(apiserver.Deps{ID: "a", Sweeps: fleet, Registry: fleet, Traces: fleet, Agents: fleet})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func (r readers) check(definition warning.Definition, fleet ReasonFleet) {
	forQuota := maps.Clone(fleet.Query)
	maps.Copy(forQuota, fleet.QuotaOnly)
	forQuota.Del("revision")
	var quota, piece verdict
	if fleet.Where != InPin {
		quota = r.readQuota(forQuota)
	}
	hasPiece := false
	if fleet.Where != OnQuota {
		piece, hasPiece = r.readPiece(fleet.Query)
	}
	var withReason []verdict
	switch fleet.Where {
	case InBoth:
		withReason = []verdict{quota, piece}
	case InQuota, OnQuota:
		withReason = []verdict{quota}
	case InDraft, InPin:
		withReason = []verdict{piece}
	}
	// A formula lacks a revision while a driver is estimated, which is a doubt of its own.
	isTrusted := definition.Level == proto.LevelNote && definition.Code != warning.NoRevision
	for _, v := range withReason {
		if !v.warnings().Has(definition.Code) || v.Trusted != isTrusted {
			r.t.Errorf("got %+v, expected the %s reason %s", v, definition.Level, definition.Code)
		}
	}
	if hasPiece && fleet.Where != InPin && quota.Trusted != piece.Trusted {
		r.t.Errorf("the quota says %+v, and the formula %+v", quota, piece)
	}
}

func (r readers) checkBuiltIn() {
	v := r.decode(r.fleetctl, "quota", "recommend", "--json", "--seq-len=128", "--gpu=H200")
	if !v.warnings().Has(warning.BuiltIn) || !v.Trusted {
		r.t.Errorf("got %+v, expected the note %s", v, warning.BuiltIn)
	}
}

func withEstimates(query url.Values) url.Values {
	query = maps.Clone(query)
	query.Set("allow_untrusted", "true")
	return query
}

// checkUsualAnswer checks that whoever asks for no estimate gets an amount exactly if it is trusted.
func (r readers) checkUsualAnswer(served verdict, path string, query url.Values, command ...any) {
	query = maps.Clone(query)
	query.Del("extrapolate")
	var answer struct{ Code string }
	r.get(path, query, &answer)
	if (answer.Code == "") != served.Trusted {
		r.t.Errorf("%s has the code %q for %+v", path, answer.Code, served)
	}
	cmd := r.command(r.fleetctl, append(command, query)...)
	output, err := cmd.Output()
	if hasAmount := len(output) > 0; hasAmount != served.Trusted || (!hasAmount && err == nil) {
		r.t.Errorf("%s ends with %v for %+v\n%s%s", cmd, err, served, output, cmd.Stderr)
	}
}

func (r readers) readQuota(usual url.Values) verdict {
	query := withEstimates(usual)
	var served verdict
	r.get("/v1/quota", query, &served)
	r.checkUsualAnswer(served, "/v1/quota", usual, "quota", "recommend", "--json")
	r.compare("quota recommend", served, r.decode(r.fleetctl, "quota", "recommend", "--json", query))
	r.compare("Python's quota", served, r.askPython("quota", query))
	if !served.warnings().Has(warning.OverCard) { // no job is started that cannot fit
		r.compareExit(served, 2, "run", "--strict", query, "--", "true")
	}
	return served
}

func (r readers) readPiece(usual url.Values) (served verdict, hasPiece bool) {
	query := withEstimates(usual)
	length, _ := strconv.Atoi(query.Get("seq_len"))
	whole := maps.Clone(query)
	whole.Del("seq_len")
	whole.Set("target", "cap")
	var answer struct{ Coefficients []formula.Piece }
	r.get("/v1/formula", whole, &answer)
	served, hasPiece = findPiece(answer.Coefficients, length)

	revision, _ := strconv.Atoi(query.Get("revision"))
	params := map[string]string{}
	for _, pair := range query["param"] {
		name, value, _ := strings.Cut(pair, "=")
		params[name] = value
	}

	client := formula.Client{Servers: r.server, Log: slog.New(slog.DiscardHandler)}
	fetched, err := client.Fetch(r.t.Context(), formula.Query{
		Target:   "cap",
		Workload: query.Get("workload"),
		Params:   params,
		Driver:   query.Get("driver"),
		Origin:   query.Get("origin"),
		Revision: revision,

		AllowUntrusted: true,
	})
	if err != nil && hasPiece {
		r.t.Fatal(err)
	}
	if !hasPiece {
		return served, false
	}
	inGo, _ := findPiece(fetched.Pieces, length)
	inGo.Trusted = fetched.IsTrustedAt(length, 1)
	r.compare("Go's formula", served, inGo)
	r.compare("Python's formula", served, r.askPython("formula", query))
	r.compareExit(served, 3, "coefficients", "get", "--strict", "--target=cap", "--batch=1", query)
	ofPiece := maps.Clone(usual)
	ofPiece.Set("target", "cap")
	ofPiece.Set("batch", "1")
	r.checkUsualAnswer(served, "/v1/formula", ofPiece, "coefficients", "get", "--json")
	return served, true
}

func findPiece(pieces []formula.Piece, length int) (verdict, bool) {
	for _, piece := range pieces {
		if piece.Domain.SeqLen[0] <= length && length <= piece.Domain.SeqLen[1] && piece.Domain.Batch[0] == 1 {
			reasons := lists.Map(piece.Reasons, func(reason formula.Reason) proto.Reason {
				return proto.Reason{
					Code:    proto.ReasonCode(reason.Code),
					Level:   proto.ReasonLevel(reason.Level),
					Message: reason.Message,
				}
			})
			return verdict{piece.Trusted, reasons}, true
		}
	}
	return verdict{}, false
}

func (r readers) get(path string, query url.Values, answer any) {
	response, err := http.Get(r.server + path + "?" + query.Encode())
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		r.t.Fatal(err)
	}
}

const pythonReader = `
import json, sys, warnings
sys.path.insert(0, "../../../../deploy/python")
import oomfleet
warnings.simplefilter("ignore")
query = {key: values[0] for key, values in json.loads(sys.argv[2]).items()}
length = int(query.pop("seq_len"))
fleet = oomfleet.Fleet(allow_untrusted=bool(query.pop("allow_untrusted")))
if sys.argv[1] == "quota":
    json.dump(fleet.quota(length, **query), sys.stdout)
else:
    formula = fleet.formula("cap", **query)
    piece = next(p for p in formula.pieces if oomfleet._contains(p["domain"], length, 1))
    json.dump({"trusted": formula.is_trusted_at(length), "reasons": piece["reasons"]}, sys.stdout)
`

func (r readers) askPython(what string, query url.Values) verdict {
	text, _ := json.Marshal(query)
	return r.decode("python3", "-Bc", pythonReader, what, string(text))
}

// command returns a program with some arguments. Those that are a query become flags.
func (r readers) command(program string, arguments ...any) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), program)
	for _, argument := range arguments {
		switch argument := argument.(type) {
		case string:
			cmd.Args = append(cmd.Args, argument)
		case url.Values:
			for _, key := range slices.Sorted(maps.Keys(argument)) {
				cmd.Args = append(cmd.Args, "--"+strings.ReplaceAll(key, "_", "-")+"="+argument.Get(key))
			}
		}
	}
	cmd.Env = append(cmd.Environ(), "OOMFLEET_SERVER="+r.server)
	cmd.Stderr = &strings.Builder{}
	return cmd
}

func (r readers) decode(program string, arguments ...any) (v verdict) {
	cmd := r.command(program, arguments...)
	output, _ := cmd.Output()
	if err := json.Unmarshal(output, &v); err != nil {
		r.t.Errorf("%s: %v\n%s", cmd, err, cmd.Stderr)
	}
	return v
}

func (r readers) compare(reader string, served, read verdict) {
	codes := func(v verdict) []warning.Code {
		return lists.Map(v.Reasons, func(reason proto.Reason) warning.Code { return reason.Code })
	}
	if served.Trusted != read.Trusted || !reflect.DeepEqual(codes(served), codes(read)) {
		r.t.Errorf("%s says %+v, expected %+v", reader, read, served)
	}
}

// compareExit checks that a command with --strict fails exactly if the answer gives it a reason to.
func (r readers) compareExit(served verdict, failure int, arguments ...any) {
	cmd := r.command(r.fleetctl, arguments...)
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		r.t.Fatal(err)
	}
	expected := 0
	if len(served.warnings().Strict()) > 0 {
		expected = failure
	}
	if got := cmd.ProcessState.ExitCode(); got != expected {
		r.t.Errorf("%s exits with %d, expected %d for %+v\n%s", cmd, got, expected, served, cmd.Stderr)
	}
}
