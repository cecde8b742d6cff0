package coefficients

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

func TestStrictFailsUnlessTheFormulaCanBeUsed(t *testing.T) {
	formula, note := []proto.Coefficients{{Target: proto.TargetCap}}, []string{"it has been withdrawn"}
	peaks := api.CoefficientList{Coefficients: []proto.Coefficients{{Target: "allocated"}}}
	tooLow := api.CoefficientList{
		Coefficients: formula, Reasons: warning.List{warning.New(warning.TooLow, "take revision 3")}.Reasons(),
	}
	withdrawn := api.CoefficientList{
		Coefficients: formula, Reasons: warning.List{warning.New(warning.Withdrawn, note[0])}.Reasons(),
	}
	noted := api.CoefficientList{
		Coefficients: formula, Reasons: warning.List{warning.New(warning.Remark, note[0])}.Reasons(),
	}
	old := api.Position{AgeSeconds: 60}
	for name, c := range map[string]struct {
		flags  []string
		answer api.CoefficientList
		fails  bool
	}{
		"good pin":           {[]string{"--strict", "--revision=2"}, api.CoefficientList{Coefficients: formula}, false},
		"too low":            {[]string{"--strict", "--revision=2"}, tooLow, true},
		"withdrawn revision": {[]string{"--strict", "--revision=2"}, withdrawn, true},
		"withdrawn index":    {[]string{"--strict", "--as-of=70"}, withdrawn, true},
		"note without a pin": {[]string{"--strict"}, noted, false},
		"old":                {[]string{"--strict"}, api.CoefficientList{Coefficients: formula, Position: old}, true},
		"no formula":         {[]string{"--strict"}, api.CoefficientList{}, true},
		"only peaks":         {[]string{"--strict"}, peaks, true},
		"a peak on request":  {[]string{"--strict", "--target=allocated"}, peaks, false},
		"not strict":         {[]string{"--revision=2"}, withdrawn, false},
	} {
		var read reading
		command := &cobra.Command{}
		read.add(command)
		read.addRevision(command)
		if err := command.ParseFlags(c.flags); err != nil {
			t.Fatal(err)
		}
		if err := read.checkStrictly(c.answer); (err != nil) != c.fails {
			t.Errorf("%s: got error %v", name, err)
		}
	}
}

func TestStrictAcceptsOnlyCheckedFormulas(t *testing.T) {
	var read reading
	command := &cobra.Command{}
	read.add(command)
	read.addRevision(command)
	read.strict = true
	for code, isTaken := range map[warning.Code]bool{
		warning.Remark: true, warning.Missed: false, warning.Untested: false,
	} {
		reasons := warning.List{warning.New(code, "a reason")}.Reasons()
		formula := []proto.Coefficients{{Target: proto.TargetCap}}
		err := read.checkStrictly(api.CoefficientList{Coefficients: formula, Reasons: reasons})
		if (err == nil) != isTaken {
			t.Errorf("%s: got error %v", code, err)
		}
	}
}

func TestStrictGetFailsWithoutAFormula(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"coefficients": []}`)
	}))
	defer server.Close()
	for _, asJSON := range []bool{false, true} {
		app := clitest.App(nil)
		app.JSON = asJSON
		command := Commands(app)[0]
		command.SetArgs([]string{"get", "--strict", "--server", server.URL})
		command.SetErr(io.Discard)
		command.SetOut(io.Discard)
		err := command.ExecuteContext(t.Context())
		if coded, ok := errors.AsType[*exitcode.Error](err); !ok || coded.Code != exitcode.Partial {
			t.Errorf("with JSON %t: %v", asJSON, err)
		}
	}
}
