package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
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
	question quotaFlags
	form     FormFlags
	from, to int
	valid    time.Duration
	out      string
}

func (a *app) slurmCommand() *cobra.Command {
	f := slurmTable{form: FormFlags{Format: FormatSlurm}}
	c := &cobra.Command{Use: "table", Short: "Write the quotas that the job_submit plugin reads", Args: cobra.NoArgs, Long: slurmTableHelp,
		Example: "  fleetctl slurm table --workload esmfold --shards-per-gpu 140 --out /etc/slurm/oomfleet/gpu/esmfold.tsv",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			return a.writeSlurmTable(cmd.Context(), f)
		}}
	f.question.add(c, false, true)
	fl := c.Flags()
	fl.IntVar(&f.from, "from", 1, "shortest length")
	fl.IntVar(&f.to, "to", 1024, "longest length")
	fl.DurationVar(&f.valid, "valid", 7*24*time.Hour, "for how long the plugin uses the table")
	fl.StringVarP(&f.out, "out", "o", "", "file to write (required)")
	fl.IntVar(&f.form.shards, "shards-per-gpu", 0, "how many shards gres.conf gives a GPU (default: jobs keep their whole GPU)")
	cli.AmountFlag(c, &f.form.Card, "card-memory", "total memory of the card, as torch reports it (default: the card that the evidence is of)")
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
	return errors.Join(f.question.check(false, true), f.form.check(&f.question, false))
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
		return a.explainQuota(err)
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

// text is the table, in lines with tabs. The first has the format's name and version,
// the time at which it expires, the lengths, and the allocator settings that were asked.
// Each other has a length, its GRES or "-", a sentence, and NAME=VALUE for each variable.
func (f slurmTable) text(ctx context.Context, client *api.Client) (text string, answered int, err error) {
	var table strings.Builder
	line := func(fields ...string) {
		for i := range fields {
			fields[i] = cli.OneLine(fields[i])
		}
		table.WriteString(strings.Join(fields, "\t") + "\n")
	}
	env := map[string]string{}
	if err := cli.ParsePairs("--env", f.question.env, env); err != nil {
		return "", 0, err
	}
	line("oomfleet-slurm-table/1", fmt.Sprint(time.Now().Add(f.valid).Unix()), fmt.Sprintf("%d to %d", f.from, f.to), cmp.Or(env[allocator.EnvConf], env[allocator.EnvConfNew]))
	var firstRefusal error
	for i := range f.to - f.from + 1 {
		f.question.seqLen = f.from + i
		r, err := client.Quota(ctx, f.question.values())
		var row []string
		var p *api.Problem
		if err == nil {
			if err := enforceable(r, f.question.origin); err != nil {
				return "", 0, exitcode.WrongInput(err)
			}
			row, err = slurmRow(f.form, r)
		} else if !errors.As(err, &p) || p.Code != string(quota.OutsideDomain) {
			return "", 0, err // of the fleet or of the question, not of this length
		}
		if err != nil {
			row, firstRefusal = []string{"-", err.Error()}, cmp.Or(firstRefusal, err)
		} else {
			answered++
		}
		line(append([]string{strconv.Itoa(f.question.seqLen)}, row...)...)
	}
	if answered == 0 {
		return "", 0, exitcode.Usagef("no length from %d to %d has a quota: %s", f.from, f.to, strings.TrimSuffix(firstRefusal.Error(), ", or ask to extrapolate"))
	}
	return table.String(), answered, nil
}

// slurmRow is the sheet of --format slurm as fields.
func slurmRow(form FormFlags, r api.Recommendation) ([]string, error) {
	s, err := form.fitting(r)
	if err != nil {
		return nil, err
	}
	row := []string{strings.TrimPrefix(s.Gres[0], "#SBATCH --gres="), summary(r)}
	for _, v := range s.Vars {
		row = append(row, v.Name+"="+v.Value)
		if v.Name == "OOMFLEET_MEMORY_FRACTION" {
			row[1] += "; pass $OOMFLEET_MEMORY_FRACTION to torch.cuda.set_per_process_memory_fraction"
		}
	}
	return row, nil
}
