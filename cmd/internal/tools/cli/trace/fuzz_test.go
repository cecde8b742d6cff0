package trace

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
)

func FuzzFlags(f *testing.F) {
	seeds := []string{"11012MiB\nPYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128", "0.5 GiB\nA=b\nA=c", "1152921504606846976", ",7G"}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		cap, env, _ := strings.Cut(string(text), "\n")
		amount, err := cli.ParseAmountFlag("--quota", cap)
		if err != nil {
			return err
		}
		if exact, _ := proto.ParseBytes(cap); amount > exact || exact-amount >= proto.DefaultStep {
			t.Errorf("%q is %d bytes, but the flag reads %d: it may only round down, by less than a step", cap, exact, amount)
		}
		return recording.CheckEnv(strings.Split(env, "\n"))
	})
}
