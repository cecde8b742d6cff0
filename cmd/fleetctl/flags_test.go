package main

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func TestFlagNames(t *testing.T) {
	file := traceDir + "/L128_B1.parquet"
	want, _, _ := fleetctl(t, "trace", "replay", file, "--quota=9000MiB", "--json")
	got, said, code := fleetctl(t, "trace", "replay", file, "--cap=9000MiB", "--json")
	if code != exitcode.OK || got != want || said != "" {
		t.Errorf("--cap: exit %d, %q\n%s\nwant as for --quota:\n%s", code, said, got, want)
	}
	for _, args := range []string{
		"fit predict", "quota recommend", "quota replicas", "trace replay", "program predict", "coefficients get",
	} {
		help, _, _ := fleetctl(t, append(strings.Fields(args), "--help")...)
		if !strings.Contains(help, "--kind ") || strings.Contains(help, "cap-kind") || strings.Contains(help, "quota-kind") {
			t.Errorf("%s --help has another name for --kind:\n%s", args, help)
		}
	}
}

// TestNumbersAreDecimal: a zero in front is a way to write a length, not another
// base.
func TestNumbersAreDecimal(t *testing.T) {
	for text, want := range map[string]int{"0512": 512, "010": 10, "00": 0, "0": 0, "640": 640, "0x10": 16} {
		c, _, err := program().NewRoot(cli.Streams{}).Find([]string{"program", "predict"})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.ParseFlags([]string{"--seq-len", text}); err != nil {
			t.Error(err)
		}
		if got, err := c.Flags().GetInt("seq-len"); err != nil || got != want {
			t.Errorf("--seq-len %s is %d, %v; want %d", text, got, err, want)
		}
	}
}

// TestAmountsOfFlags: an amount as a shop writes it is taken, with what its unit
// was taken for on stderr.
func TestAmountsOfFlags(t *testing.T) {
	file := traceDir + "/L128_B1.parquet"
	want, _, _ := fleetctl(t, "trace", "replay", file, "--quota", "8704MiB")
	for text, says := range map[string]string{"8.5GB": "--quota: 8.5GB is read as 8.5 GiB\n", "8,5 gib": "", "8.501Gi": ""} {
		got, said, code := fleetctl(t, "trace", "replay", file, "--quota", text)
		if code != exitcode.OK || got != want || said != says {
			t.Errorf("--quota %s: exit %d, %q\n%s\nwant %q\n%s", text, code, said, got, says, want)
		}
	}
}
