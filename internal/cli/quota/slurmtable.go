package quota

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/jobspec"
)

const slurmTableHelp = `Write the file from which Slurm's job_submit plugin (deploy/slurm/oomfleet.lua)
answers, so that slurmctld never waits for the fleet. It has a row for every length
with what "quota recommend --format slurm" prints, or with the reason why there is
no answer. Lengths are not rounded up, as a shorter run may need more.

A job with --comment=oomfleet:NAME:LENGTH is answered from

  /etc/slurm/oomfleet/PARTITION/NAME.tsv        for --gres=gpu:1
  /etc/slurm/oomfleet/PARTITION/TYPE/NAME.tsv   for --gres=gpu:TYPE:1

A table is for one card model, so a partition with several gets only the second
kind. NAME is yours to choose: write a table for each batch, chunk size or allocator
setting that people use. The file is replaced whole or not at all. Run this from
cron, and after a driver rollout.`

// maxTableRows bounds what slurmctld reads for a job.
const maxTableRows = 10_000

// slurmTable says which table to write.
type slurmTable struct {
	question quotaflags.Question
	form     formFlags
	from, to int
	valid    time.Duration
	out      string
}

func (a *app) slurmCommand() *cobra.Command {
	f := slurmTable{form: formFlags{Options: jobspec.Options{Format: jobspec.Slurm}}}
	c := &cobra.Command{Use: "table", Short: "Write the quotas that the job_submit plugin reads", Args: cobra.NoArgs, Long: slurmTableHelp,
		Example: "  fleetctl slurm table --workload esmfold --shards-per-gpu 140 --out /etc/slurm/oomfleet/gpu/esmfold.tsv",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			return a.writeSlurmTable(cmd.Context(), f)
		}}
	f.question.Add(c, false, true)
	fl := c.Flags()
	fl.IntVar(&f.from, "from", 1, "shortest length")
	fl.IntVar(&f.to, "to", 1024, "longest length")
	fl.DurationVar(&f.valid, "valid", 7*24*time.Hour, "for how long the plugin uses the table")
	fl.StringVarP(&f.out, "out", "o", "", "file to write (required)")
	fl.IntVar(&f.form.Shards, "shards-per-gpu", 0, "how many shards gres.conf gives a GPU (default: jobs keep their whole GPU)")
	cli.AmountFlag(c, &f.form.cardMemory, "card-memory", "total memory of the card, as torch reports it (default: the card that the evidence is of)")
	c.MarkFlagRequired("out")
	group := &cobra.Command{Use: "slurm", Short: "Let Slurm give jobs their share of a GPU"}
	a.ServerFlag(group)
	group.AddCommand(c)
	return group
}

func (f *slurmTable) check() error {
	switch {
	case f.from < 1 || f.to < f.from || f.to-f.from >= maxTableRows:
		return exitcode.Usagef("--from %d --to %d: lengths begin at 1, and a table holds between 1 and %d of them", f.from, f.to, maxTableRows)
	case f.valid <= 0:
		return exitcode.Usagef("--valid is %s, and must be more than 0", f.valid)
	case filepath.Ext(f.out) != ".tsv":
		return exitcode.Usagef("--out is %q, and the plugin reads files that end in .tsv", f.out)
	}
	return errors.Join(f.question.Check(false, true), f.form.check(&f.question, false))
}

func (a *app) writeSlurmTable(ctx context.Context, f slurmTable) error {
	client, err := a.QuotaClient(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.out), 0o755); err != nil {
		return exitcode.Usagef("--out: %w", err)
	}
	text, answered, err := f.text(ctx, client)
	if err != nil {
		return quotaflags.Explain(a.App, err)
	}
	if err := cli.ReplaceFile(f.out, func(w io.Writer) error { _, err := io.WriteString(w, text); return err }); err != nil {
		return err
	}
	if a.JSON {
		return cli.WriteJSON(a.Out, map[string]any{"file": f.out, "from": f.from, "to": f.to, "answered": answered})
	}
	_, err = fmt.Fprintf(a.Out, "%s: quotas for %d of the lengths %d to %d\n", f.out, answered, f.from, f.to)
	return err
}

// text asks for every length, and returns the table.
func (f slurmTable) text(ctx context.Context, client *api.Client) (text string, answered int, err error) {
	env := map[string]string{}
	if err := cli.ParsePairs("--env", f.question.Env, env); err != nil {
		return "", 0, err
	}
	table := jobspec.NewSlurmTable(f.from, f.to, time.Now().Add(f.valid), env)
	for i := range f.to - f.from + 1 {
		f.question.SeqLen = f.from + i
		r, err := client.Quota(ctx, f.question.Values())
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == string(quota.OutsideDomain) {
			table.AddRefusal(f.question.SeqLen, err)
			continue
		}
		if err != nil {
			return "", 0, err // of the fleet or of the question, not of this length
		}
		if err := jobspec.CheckEnforceable(r, f.question.Origin); err != nil {
			return "", 0, exitcode.WrongInput(err)
		}
		table.AddAnswer(r, f.form.Options)
	}
	if table.Answered == 0 {
		return "", 0, exitcode.Usagef("no length from %d to %d has a quota: %s", f.from, f.to, strings.TrimSuffix(table.FirstRefusal.Error(), ", or ask to extrapolate"))
	}
	return table.String(), table.Answered, nil
}
