package measure

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/vary"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// varyFlags are the flags of measure that search for the largest batch size or length.
type varyFlags struct {
	variables []string
	predict   []int
	cap       string
}

func (f *varyFlags) add(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.variables, "vary", nil, "record small runs and predict the largest that fits: batch=2,4,6 fills {batch} in the command, seq_len=128,256,384 fills {seq_len}")
	c.Flags().IntSliceVar(&f.predict, "predict", nil, "with --vary: also say what these values need, like 64,128")
	cli.AmountFlag(c, &f.cap, "cap", "with --vary: fit under this cap of PyTorch's allocator, instead of the whole GPU")
}

func (f *varyFlags) used() bool { return len(f.variables)+len(f.predict)+len(f.cap) > 0 }

func (f *varyFlags) parse(command []string) (v vary.Variable, q vary.Question, err error) {
	switch {
	case len(f.variables) == 0:
		return v, q, exitcode.Usagef("--predict and --cap need --vary; to run a job under a cap, " +
			"use `fleetctl run --cap`; " + howToTryCap)
	case len(f.variables) > 1:
		return v, q, exitcode.Usagef("give --vary once; to vary both length and batch size, record the runs and use `fleetctl program build`")
	case slices.ContainsFunc(f.predict, func(n int) bool { return n < 1 || n > vary.MaxValue }):
		return v, q, exitcode.Usagef("--predict takes integers from 1 to %d", vary.MaxValue)
	}
	q.Predict = f.predict
	if q.Cap, err = cli.ParseAmountFlag("--cap", f.cap); err != nil {
		return v, q, err
	}
	v, err = vary.Parse(f.variables[0], command)
	return v, q, err
}

// measureVarying exits with code 3 when no value fits.
func (a *app) measureVarying(ctx context.Context, f measureFlags, job measure.Job, o measure.Options) error {
	v, q, err := f.vary.parse(job.Command)
	if err != nil {
		return err
	}
	if f.format != "" || f.budget != "" {
		return exitcode.Usagef("--format and --budget cannot be used with --vary; to fit into a given amount of memory, use --card-memory")
	}
	q.Card = f.card
	study, err := vary.Record(ctx, job, v, o)
	if err != nil {
		return err
	}
	s := varyScreen{Model: study.Stem + ".program", variable: v, job: job}
	if err := outfile.MemoryModel.Write(s.Model, study.Model().Write); err != nil {
		return err
	}
	if s.Answer, err = study.Answer(ctx, q); err != nil {
		return err
	}
	if f.certify {
		if err := study.Certify(ctx, s.Answer); err != nil {
			return err
		}
	}
	if a.JSON {
		err = cli.WriteJSON(a.Out, s)
	} else {
		s.write(a.Err, study.Model().Stack.GPU)
	}
	if err == nil && s.Largest == 0 {
		return exitcode.Silent(exitcode.Partial)
	}
	return err
}
