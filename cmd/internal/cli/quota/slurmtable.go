package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

const slurmTableHelp = `Write the file from which Slurm's job_submit plugin answers. It has a row for every
length, since a shorter input may need more, and one for every --range-step. A job with
--comment=oomfleet:NAME:LENGTH or oomfleet:NAME:FROM..TO is answered from

  /etc/slurm/oomfleet/PARTITION/NAME.tsv        for --gres=gpu:1 or --gpus=1
  /etc/slurm/oomfleet/PARTITION/TYPE/NAME.tsv   for --gres=gpu:TYPE:1 or --gpus=TYPE:1

Each range begins at --from, and covers every length in it. A fleet's rows that reach below
its sweep have a warning, so give the shortest swept length there if no job is shorter.

A job may write --wckey instead of --comment, and the key wins if it has both. The plugin
removes such a key, so accounting uses the default one, and keeps its answer in the job's
AdminComment, unless that is taken.

A table is for one card model, so a partition with several gets only the second
kind. NAME is yours to choose: write a table for each way of loading the model, batch,
chunk size or allocator setting that people use. sbatch names up to six other tables in
the folder for the same workload, and so does a job that dies at its cap. It finds them
in the file tables.txt, which is written beside them. On an error the old table stays.

A row has a quota only if that is trusted. The jobs of the other rows keep their whole GPU,
and sbatch says why. If the fleet refuses every length, that table still replaces the old
one, and the exit code is 2. If it has no results for the job, which may be a typing error,
that happens only to a table that was written for the same job. If the fleet is down or has
no leader, the old table stays.

The plugin puts --hook-dir on the job's PYTHONPATH. The file there caps any PyTorch. For a
process that does not find it, a built-in workload also gets its cap in a variable of the
allocator, and so does a job whose runs have left the allocator's settings alone. Any other
job then runs uncapped. So does one whose PyTorch is older than 2.10, or whose table has
allocator settings while --torch does not say 2.10 or later.

That file also explains an out-of-memory error, and reports to the addresses in --server,
so give ones that the compute nodes reach. The certificates of --ca are copied beside it.
No token is passed on: on a secured fleet, jobs bring their own.

The plugin takes --gres, --gpus, --gpus-per-node and --gpus-per-task, and keeps what
--cpus-per-gpu and --mem-per-gpu would give. It carries the cap into Apptainer and into
Singularity 3.9 or later, with the token that sbatch finds in its environment. To do so it
mounts --hook-dir there, so choose a path over which users bind nothing of their own.

It adds commands to a shell script, on the script's own lines. They mount that token, keep
srun from asking for a whole GPU, and put the hook first on PYTHONPATH: when the script
starts, and again after export PYTHONPATH and each loader, such as source, module load and
conda activate. The path of the user's profile, of a module or of an image stays behind it.

A job gets a share only if the plugin understands it. It stays unchanged, and sbatch says
what to change, if it
  - has several GPUs, or comes from srun or salloc;
  - is not a script for sh, bash or Python of at most 64 KiB;
  - gives srun or a container an option that is not in oomfleet_harmless.lua, or has any
    other variable of Apptainer, Singularity, Pyxis or srun;
  - takes such options from a variable that neither the script nor sbatch's environment has;
  - has an option of one of Slurm's own plugins (SPANK), such as --container-image;
  - gives only some of its containers --cleanenv or --containall;
  - starts several processes: with &, in a pipeline, or with a count other than 1 for
    srun, mpirun, torchrun, accelerate, deepspeed, xargs or parallel, or with a launcher
    of Hydra other than basic, unless it has hydra.launcher.n_jobs=1;
  - counts on a whole GPU (--exclusive, --gpu-bind, srun --gres, $SLURM_JOB_GPUS);
  - does more with PYTHONPATH than extend it (by a plain assignment, export or env), test
    it with a single [ ], or print it to the job's output outside a function;
  - has a loader that the plugin cannot edit: in a variable, eval or $( ), after builtin or
    command, or in a bash -c that is nested or has several pairs of quotes;
  - uses python -I, env -i, su or Docker;
  - starts the commands of other tasks: as an array of Snakemake or Nextflow, or by running
    a workflow itself;
  - comes from Nextflow with a container;
  - comes from Snakemake with the resource gpu or cpus_per_gpu, as a group, with
    env-modules, or with conda but without --conda-not-block-search-path-envvars;
  - has other allocator settings than the table.
The plugin reads the batch script, its environment and slurm.conf. It cannot see into files
that the script calls, variables that a module or profile sets on the node, defaults
changed by scontrol, or a QOS that requires gres/gpu. A job that finds another card or
other allocator settings than its cap was made for says so at once. So does a second
process on the GPU, unless one of the two is in a container with a network of its own.
A file that the script sources finds PYTHONPATH set, so a default such as
${PYTHONPATH:-src} in that file is not used. Write src:$PYTHONPATH there instead.`

// maxTableRows bounds what slurmctld reads for a job.
const maxTableRows = 10_000

// slurmTable says which table to write.
type slurmTable struct {
	pluginFlags
	rangeStep int
	hookDir   string
	from, to  int
	step      int
	valid     time.Duration
	out       string
}

func (a *app) slurmTableCommand() *cobra.Command {
	f := slurmTable{pluginFlags: pluginFlags{options: jobspec.Options{Format: jobspec.Slurm}}}
	c := &cobra.Command{Use: "table", Short: "Write the quotas that the job_submit plugin reads", Args: cobra.NoArgs, Long: slurmTableHelp,
		Example: "  fleetctl slurm table --workload esmfold --shards-per-gpu 140 " +
			"--output /etc/slurm/oomfleet/gpu/esmfold.tsv",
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
	fl.IntVar(&f.step, "step", 1, "write only the lengths that are multiples of this")
	fl.DurationVar(&f.valid, "valid", 7*24*time.Hour, "for how long the plugin uses the table")
	fl.StringVarP(&f.out, "output", "o", "", "file to write (required)")
	fl.IntVar(&f.options.Shards, "shards-per-gpu", 0, "how many shards gres.conf gives each GPU (default: jobs keep their whole GPU)")
	fl.IntVar(&f.rangeStep, "range-step", 128, "a job's range of lengths is rounded up to a multiple of this; 0 writes no ranges")
	fl.StringVar(&f.hookDir, "hook-dir", "", "folder for the Python file that sets the cap, at the same path on all nodes (default: python beside the table)")
	f.add(c)
	a.TrustFlags(c)
	c.MarkFlagRequired("output")
	return c
}

func (f *slurmTable) check() error {
	switch {
	case f.step < 1:
		return exitcode.Usagef("--step is %d, and must be at least 1", f.step)
	case f.from < 1 || f.countLengths() < 1 || f.countLengths() > maxTableRows:
		return exitcode.Usagef("--from %d --to %d: lengths begin at 1, and a table holds between 1 and %d of them; "+
			"--step says how far apart they are", f.from, f.to, maxTableRows)
	case f.rangeStep != 0 && f.rangeStep < 16:
		return exitcode.Usagef("--range-step is %d, and must be at least 16 (0 for no ranges)", f.rangeStep)
	case f.options.Shards < 0 || f.options.Shards > jobspec.MaxShards:
		return exitcode.Usagef("--shards-per-gpu is %d, and must be between 1 and %d (0 for none)", f.options.Shards, jobspec.MaxShards)
	case f.valid <= 0:
		return exitcode.Usagef("--valid is %s, and must be more than 0", f.valid)
	case filepath.Ext(f.out) != ".tsv":
		return exitcode.Usagef("--output is %q, and the plugin reads files that end in .tsv", f.out)
	}
	return errors.Join(f.question.Check(false, true), f.resolve(), tableFile.Check(f.out), checkSlurmIndex(f.out))
}

// countLengths returns how many multiples of the step lie between the shortest and the longest length.
func (f slurmTable) countLengths() int { return max(0, f.to)/f.step - (f.from-1)/f.step }

func (a *app) writeSlurmTable(ctx context.Context, f slurmTable) error {
	client, err := a.QuotaClient()
	if err != nil {
		return err
	}
	header, err := f.header()
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(f.out), 0o755), os.MkdirAll(header.HookDir, 0o755)); err != nil {
		return exitcode.Usagef("--output or --hook-dir: %w", err)
	}
	fleet, cannotReport := a.fleetForNodes(ctx, client)
	files, err := f.prepareHook(header.HookDir, fleet)
	if err != nil {
		return err
	}
	table, ranges := jobspec.NewSlurmTable(header), 0
	answered, err := f.addLengths(ctx, client, table)
	if err == nil {
		ranges, err = f.addRanges(ctx, client, table, header.Ranges(f.rangeStep))
	}
	if err != nil {
		return quotaflags.Explain(a.App, err)
	}
	if err := f.writeFiles(files, table); err != nil {
		return err
	}
	if answered == 0 {
		return fmt.Errorf("%w; with the new %s, every job keeps its whole GPU", f.explainNoQuota(table), f.out)
	}
	a.Warn(append(table.Warnings, cannotReport, f.describeRefusals(table, answered))...)
	drivers := slices.Sorted(maps.Keys(table.Drivers))
	for _, name := range drivers {
		if table.Drivers[name].Unmeasured {
			const form = "note: write the table again once fleetctl matrix list shows a verdict for driver %s\n"
			fmt.Fprintf(a.Err, form, jobspec.OneLine(name))
		}
	}
	doc := map[string]any{"file": f.out, "from": f.from, "to": f.to, "answered": answered, "ranges": ranges, "hook_dir": header.HookDir,
		"warnings": append([]string{}, table.Warnings...)}
	return a.Show(doc, func(w io.Writer) {
		fmt.Fprintf(w, "%s: quotas for %d of the lengths %d to %d, and for %s\n", f.out, answered, f.from, f.to,
			lists.Counted(ranges, "range"))
		for _, name := range drivers {
			fmt.Fprintln(w, "for driver", jobspec.OneLine(table.Drivers[name].String()))
		}
		if f.question.Driver == "" && len(drivers) > 0 {
			fmt.Fprintln(w, "if a node without an online agent has another driver, add it: --driver all,VERSION")
		}
		fmt.Fprintf(w, "the compute nodes need %s too\n", header.HookDir)
	})
}

// writeFiles writes the hook's files before the table that needs them, and then the folder's index.
func (f slurmTable) writeFiles(ofHook [][2]string, table *jobspec.SlurmTable) error {
	for _, file := range ofHook {
		if err := hookFile.WriteText(file[0], file[1]); err != nil {
			return err
		}
	}
	if err := tableFile.WriteText(f.out, table.String()); err != nil {
		return err
	}
	return writeSlurmIndex(filepath.Dir(f.out))
}

// prepareHook has the table's jobs report to a fleet, and returns the paths and texts of the files that they need.
func (f *slurmTable) prepareHook(folder string, fleet jobreport.Fleet) ([][2]string, error) {
	files := [][2]string{{filepath.Join(folder, "sitecustomize.py"), recorder.CapHook()}}
	if fleet.CAFile != "" {
		certificates, err := certs.ReadCertificates(fleet.CAFile)
		if err != nil {
			return nil, err
		}
		fleet.CAFile = filepath.Join(folder, "oomfleet-ca.pem")
		files = append(files, [2]string{fleet.CAFile, certificates})
	}
	return files, f.reportTo(fleet)
}

func (f slurmTable) header() (h jobspec.SlurmHeader, err error) {
	h = jobspec.SlurmHeader{
		From: f.from, To: f.to, Step: f.step, Expires: time.Now().Add(f.valid), Env: map[string]string{},
		Question: f.question.Values().Encode(),
	}
	if h.HookDir, err = filepath.Abs(cmp.Or(f.hookDir, filepath.Join(filepath.Dir(f.out), "python"))); err != nil {
		return h, err
	}
	if strings.ContainsAny(h.HookDir, ":\"$`") || jobspec.OneLine(h.HookDir) != h.HookDir {
		return h, exitcode.Usagef("%q cannot be part of PYTHONPATH: give another --hook-dir", h.HookDir)
	}
	if old, err := os.ReadFile(filepath.Join(h.HookDir, "sitecustomize.py")); err == nil && !strings.Contains(string(old), recorder.EnvCap) {
		return h, exitcode.Usagef("%s has a sitecustomize.py of its own: give another --hook-dir", h.HookDir)
	}
	return h, cli.ParsePairs("--env", f.question.Env, h.Env)
}

func (f slurmTable) addLengths(ctx context.Context, client *api.Client, table *jobspec.SlurmTable) (answered int, err error) {
	first := (f.from-1)/f.step + 1
	isJobKnown := false
	for i := range f.countLengths() {
		length := strconv.Itoa((first + i) * f.step)
		r, err := f.ask(ctx, client, length)
		isJobKnown = isJobKnown || !lacksResults(err)
		switch {
		case isRefusalOfRow(err):
			table.AddRefusal(length, err)
		case err != nil:
			return 0, err // of the fleet or of the question, not of this length
		case table.AddAnswer(length, r, f.options):
			answered++
		}
	}
	if !isJobKnown {
		return 0, f.refuseUnknownJob(table)
	}
	// Even if that is 0: the old table must not go on handing out quotas that the fleet no longer stands by.
	return answered, nil
}

// lacksResults reports whether the fleet has nothing to answer from, be it after a retraction or for a mistyped name.
func lacksResults(err error) bool { return cli.HasCode(err, answer.NotCovered, answer.UnknownDriver) }

// refuseUnknownJob returns an error unless the old table is for the same job, whose results must then be gone.
func (f slurmTable) refuseUnknownJob(table *jobspec.SlurmTable) error {
	old, err := os.ReadFile(f.out)
	switch {
	case err != nil:
		return f.explainNoQuota(table)
	case table.HasQuestionOf(string(old)):
		return nil
	}
	const form = "%w; %s stays as it is, so remove it if its quotas no longer hold"
	return fmt.Errorf(form, f.explainNoQuota(table), f.out)
}

// isRefusalOfRow reports whether an error belongs in the table, as the reason why a row has no quota.
func isRefusalOfRow(err error) bool {
	return lacksResults(err) || api.IsNotForProduction(err) ||
		cli.HasCode(err, answer.OutsideDomain, answer.NothingFits)
}

func (f slurmTable) explainNoQuota(table *jobspec.SlurmTable) error {
	why := cli.OneLine(table.FirstRefusal.Error())
	return exitcode.Usagef("no length from %d to %d has a quota: %s", f.from, f.to, why)
}

// describeRefusals returns the warning for a table that lacks some quotas, or "".
func (f slurmTable) describeRefusals(table *jobspec.SlurmTable, answered int) string {
	refused := f.countLengths() - answered
	if refused == 0 {
		return ""
	}
	const form = "jobs keep their whole GPU at %s; at the first, %s"
	return fmt.Sprintf(form, lists.Counted(refused, "length"), table.FirstRefusal)
}

// addRanges ends at the first range without a quota, since each holds those before it.
func (f slurmTable) addRanges(ctx context.Context, client *api.Client, table *jobspec.SlurmTable, ranges []string) (answered int, err error) {
	for i, lengths := range ranges {
		r, err := f.ask(ctx, client, lengths)
		if isRefusalOfRow(err) || cli.HasCode(err, answer.BadQuestion) || api.TookTooLong(err) {
			table.AddRefusal(ranges[len(ranges)-1], err)
			return i, nil
		}
		if err != nil || !table.AddAnswer(lengths, r, f.options) {
			return i, err
		}
	}
	return len(ranges), nil
}
