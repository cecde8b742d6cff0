package serve

import (
	"strings"
	"testing"
)

func TestAgentRefusesWrongFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--host $(NODE_NAME)":                 "is not a host name",
		"--all-cards --card 1":                "leave out --card to use every GPU",
		"--virtual --card 1":                  "leave out --card to use a virtual GPU",
		"--virtual --sim":                     "or --sim to replay recordings",
		"--sim-odd ecc=1GiB":                  "add --sim",
		"--virtual --gpu L4 --sim-driver 590": "--sim-driver is only for a simulated GPU",
		"--sim --sim-odd fan=1":               "use ecc=1GiB",
		"--resume-after 1m":                   "needs --only-when-idle",
		"--only-when-idle --resume-after 0s":  "above zero",
	} {
		c := new(app).agentCommand()
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(strings.Fields("--config unread.yaml " + args))
		if err := c.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
