package quota

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// pluginFlags are what the Slurm table and the webhook have in common.
type pluginFlags struct {
	question quotaflags.Question
	options  jobspec.Options
}

// add adds the flags, to a command that has those of the question.
func (f *pluginFlags) add(c *cobra.Command) {
	fl := c.Flags()
	fl.Lookup("driver").Usage = "driver version, or several between commas (default: all, the drivers of all GPUs that the fleet remembers; all,590.44 adds one)"
	fl.StringVar(&f.options.Torch, "torch", "", "oldest PyTorch that jobs use, like 2.10 (default: any)")
	f.question.AddCardMemory(c)
}

func (f *pluginFlags) resolve() (err error) {
	if f.options.Card, err = f.question.Card(); err != nil {
		return err
	}
	if err := jobspec.CheckTorch(f.options.Torch); err != nil {
		return exitcode.Usagef("--torch: %w", err)
	}
	return nil
}

// reportTo has the jobs of the present question report to a fleet.
func (f *pluginFlags) reportTo(fleet jobreport.Fleet) error {
	f.options.Reporting = &jobspec.Reporting{Fleet: fleet, Params: map[string]string{}}
	return cli.ParsePairs("--param", f.question.Params, f.options.Reporting.Params)
}

// ask returns the quota of one length or of a range, by default under all drivers in service.
func (f *pluginFlags) ask(ctx context.Context, client *api.Client, lengths string) (api.Recommendation, error) {
	once := func(driver string) (api.Recommendation, error) {
		q := f.question
		q.Driver = driver
		values := q.Values()
		if strings.ContainsAny(lengths, ".,") {
			return client.StreamQuota(ctx, lengths, values)
		}
		values.Set("seq_len", lengths)
		return client.Quota(ctx, values)
	}
	driver := cmp.Or(f.question.Driver, answer.AllDrivers)
	r, err := once(driver)
	for tries := 0; api.IsBusy(err) && tries < 15; tries++ { // each has waited some seconds there
		r, err = once(driver)
	}
	if p, ok := errors.AsType[*api.Problem](err); ok { // a job cannot ask for that
		p.DropWayOut("extrapolate")
	}
	if err != nil {
		return r, err
	}
	return r, exitcode.WrongInput(jobspec.CheckEnforceable(r, f.question.Origin))
}
