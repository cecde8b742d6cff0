package standing

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAStandingNamesTheDriversThatItsAnswersHoldFor(t *testing.T) {
	const notTrusted = "are not trusted on today's GPUs."
	withGrowth := upgrade()
	withGrowth.growth = 100
	withFirmware := upgrade()
	withFirmware.gpu.MoreContext = 300 // the GPU with the old driver gets it too
	withUnfitted := upgrade()
	withUnfitted.more = []viewtest.Cell{viewtest.Measured(50, 500)}
	for name, test := range map[string]struct {
		change
		want string
	}{
		"a new driver":          {upgrade(), "hold for driver " + viewtest.Driver + ", but driver 590.1 is missing."},
		"and a job that grew":   {withGrowth, notTrusted},
		"and new firmware":      {withFirmware, notTrusted},
		"and an untested range": {withUnfitted, notTrusted},
		"a new torch":           {change{gpu: viewtest.GPU{Torch: "2.12.0"}}, notTrusted},
	} {
		f := newFleet(test.change, func(*proto.AgentInfo) {})
		standing, _ := new(Tracker).Plan(f).Standing(f.View.Sweeps["sweep"])
		if got := standing.Headline(); !strings.HasSuffix(got, test.want) || standing.Trusted {
			t.Errorf("%s: %s", name, got)
		}
	}
}
