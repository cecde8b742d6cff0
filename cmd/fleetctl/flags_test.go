package main

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// TestFlagNames: a quota's kind and amount have one name everywhere, the older
// ones still work, and say nothing on stderr.
func TestFlagNames(t *testing.T) {
	file := traceDir + "/L128_B1.parquet"
	for _, c := range []struct{ now, older []string }{
		{[]string{"trace", "replay", file, "--quota=9000MiB", "--kind=device", "--json"}, []string{"trace", "replay", file, "--cap=9000MiB", "--cap-kind=device", "--json"}},
		{[]string{"trace", "boundary", file, "--kind", "process"}, []string{"trace", "boundary", file, "--cap_kind", "process"}},
	} {
		now, said, code := fleetctl(t, c.now...)
		older, olderSaid, olderCode := fleetctl(t, c.older...)
		if code != exitcode.OK || olderCode != exitcode.OK || now != older || said+olderSaid != "" {
			t.Errorf("%v: exit %d, %q\n%s\n%v: exit %d, %q\n%s", c.now, code, said, now, c.older, olderCode, olderSaid, older)
		}
	}
	for _, args := range []string{"fit predict", "quota recommend", "quota replicas", "trace replay", "program predict"} {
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
