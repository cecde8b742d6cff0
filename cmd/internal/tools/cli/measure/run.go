package measure

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

type runFlags struct {
	cap      string
	strict   bool
	question quotaflags.Question
	inputs   quotaflags.Inputs
}

func (a *app) runCommand() *cobra.Command {
	var f runFlags
	c := &cobra.Command{Use: "run [flags] -- COMMAND [ARGUMENT]...", Short: "Run a PyTorch job under a GPU memory cap", Args: cobra.MinimumNArgs(1),
		Long: `Run starts a command with PyTorch's allocator capped at the same number of bytes on any
GPU. The cap holds for each Python process and GPU; the script may lower it, but not
raise it. Output, exit code and signals are the command's own. Ignored signals stay
ignored, but only HUP and INT if fleetctl was built by go install and not by make.

The cap needs Python 3.7 and torch 1.12 or later, and arrives through PYTHONPATH: a
script may add to that variable, but must not replace it or use Python's -I, -E or -S.

With --seq-len or --lengths instead of --cap, it asks what fleetctl quota recommend
would, for this machine's GPU and driver. It exits with 2, and does not start the job, if that
does not fit or its cap is not trusted. Flags like --chunk-size and --empty-cache describe the
script; they do not change it. If the GPU has too little memory free now, it warns; with
--strict it exits with 2.

Nor does it start a swept command with larger sizes than you asked about. If the job's memory
rises with each step, as in text generation, it starts only the command that the agents have.

If PyTorch was refused memory, the job's last line says why. Under a cap from a fleet,
each process that used a GPU also reports its peak and outcome there as it ends, which
needs a token of the role job on a secured fleet. OOMFLEET_REPORT=0 turns that off.`,
		Example: "  fleetctl run --cap 11126MiB -- python job.py\n" +
			"  fleetctl run --seq-len 384 -- python fold.py",
		RunE: func(cmd *cobra.Command, args []string) error { return a.runJob(cmd, &f, args) }}
	c.Flags().SetInterspersed(false) // what follows the command is the command's
	cli.AmountFlag(c, &f.cap, "cap", "cap for PyTorch's allocator, like 11126MiB")
	c.Flags().BoolVar(&f.strict, "strict", false, "do not start the job if there is a warning")
	f.inputs.Add(c)
	f.question.Add(c, false, true)
	f.question.AddCardMemory(c)
	f.question.AddExtrapolate(c)
	c.Flags().Lookup("kind").Hidden = true
	c.Flags().Lookup("gpu").Usage = "GPU model (default: this machine's)"
	c.Flags().Lookup("driver").Usage = "driver version (default: this machine's)"
	a.ServerFlag(c)
	a.TrustFlags(c)
	return c
}

func (a *app) runJob(c *cobra.Command, f *runFlags, command []string) error {
	measure.KeepIgnoredSignals()
	limit, err := cli.ParseAmountFlag("--cap", f.cap)
	questionFlags := []string{"batch", "chunk-size", "param", "margin", "workload", "order", "max-tokens-per-batch",
		"keep-results", "empty-cache", "extrapolate", "allow-untrusted", "production"}
	switch unused := slices.IndexFunc(questionFlags, c.Flags().Changed); {
	case err != nil:
	case (limit > 0) == f.inputs.Given():
		err = exitcode.Usagef("give --cap AMOUNT, or the job's input with --seq-len or --lengths, but not both")
	case limit > 0 && unused >= 0:
		err = exitcode.Usagef("--%s has no effect beside --cap: it goes with --seq-len or --lengths", questionFlags[unused])
	case f.question.Kind != "" && f.question.Kind != string(proto.QuotaAllocator):
		err = exitcode.Usagef("--kind must be allocator: run sets no other limit")
	case limit > 0:
		if err = f.question.Check(false, false); err == nil {
			err = a.checkGivenCap(f, limit)
		}
	default:
		limit, err = a.askCap(c, f, command)
	}
	if err != nil {
		return err
	}
	job := a.newJob(command)
	job.Env = f.question.Env
	if f.cap == "" {
		job.Unset = listEmptySettings()
	}
	if f.cap != "" && os.Getenv(jobreport.EnvJob) != "" { // it is about another cap
		job.Env = append(job.Env, jobreport.EnvJob+"=")
	}
	return withExitCode(measure.RunCapped(job, limit))
}

// findInheritedSettings returns this shell's allocator variables, except those that the
// given KEY=VALUE pairs replace.
func findInheritedSettings(given []string) map[string]string {
	inherited := map[string]string{}
	for _, name := range []string{allocator.EnvConf, allocator.EnvConfNew} {
		if value := os.Getenv(name); value != "" && !slices.ContainsFunc(given, func(pair string) bool { return strings.HasPrefix(pair, name+"=") }) {
			inherited[name] = value
		}
	}
	return inherited
}

// listEmptySettings names this shell's allocator variables that are set but empty. They are no part of the question,
// yet a job that sets them only if they are missing would lose the settings that it was measured with.
func listEmptySettings() []string {
	return lists.Keep([]string{allocator.EnvConf, allocator.EnvConfNew}, func(name string) bool {
		value, isSet := os.LookupEnv(name)
		return isSet && value == ""
	})
}

// checkGivenCap warns of what may keep a job from running under --cap, and under --strict refuses the job.
func (a *app) checkGivenCap(f *runFlags, limit proto.Bytes) error {
	warned := a.warnOfInheritedSettings(f.question.Env)
	if warned && f.strict {
		return exitcode.Usagef("the job was not started: its cap may be too low; leave out --strict to run it")
	}
	return a.checkFreeMemory(f, limit, 0)
}

// warnOfInheritedSettings warns of settings that change how much memory the job needs. A
// cap is often computed in another shell than the one that starts the job.
func (a *app) warnOfInheritedSettings(given []string) (warned bool) {
	inherited := findInheritedSettings(given)
	for _, name := range slices.Sorted(maps.Keys(inherited)) {
		if slices.Contains(given, allocator.EnvConf+"="+inherited[name]) { // printed lines use this name for both
			continue
		}
		settings, err := allocator.SettingsFromEnv(map[string]string{name: inherited[name]})
		if settings.Fraction = 0; err != nil || settings != (allocator.Settings{}) {
			fmt.Fprintf(a.Err, "fleetctl: warning: the job inherits %s=%s, which changes how much memory it needs: unset it, or pass it with --env if the cap was computed with it\n",
				name, cli.OneLine(inherited[name]))
			warned = true
		}
	}
	return warned
}

// askCap asks for the cap of the job as it will run here, and says what that assumes. It
// adds the variables that the cap counts on to the question's.
func (a *app) askCap(c *cobra.Command, f *runFlags, command []string) (proto.Bytes, error) {
	ctx := c.Context()
	q := &f.question
	for name, value := range findInheritedSettings(q.Env) {
		q.Env = append(q.Env, name+"="+value)
	}
	if err := f.inputs.Read(a.App, q); err != nil {
		return 0, err
	}
	if err := q.Check(true, true); err != nil {
		return 0, err
	}
	if !q.UseLocalCard() && q.GPU == "" && q.CardMemory == "" {
		fmt.Fprintln(a.Err, "fleetctl: no GPU was found here, so the cap is for the GPU that was measured; --gpu names another")
	}
	r, err := q.AskUnder(quotaflags.OwnEnvironment, func() (api.Recommendation, error) {
		return quotaflags.Ask(ctx, a.App, quotaflags.Program, q.Values(), f.inputs.Ask)
	})
	if err != nil {
		quotaflags.RewordMeasuring(err, recommendCommand(c.Flags(), q)+" --measure")
		return 0, explainRefusal(a.App, err)
	}
	if err := jobspec.CheckEnforceable(r, q.Origin); err != nil {
		return 0, exitcode.Usagef("%w; --server none uses the built-in measurements", err)
	}
	if err := checkCommand(r, command, !c.Flags().Changed("max-tokens-per-batch")); err != nil {
		return 0, err
	}
	card := cmp.Or(r.CardName, r.GPU)
	if r.OverCard() {
		values := q.Values()
		values.Set("advice", "true")
		// Without an answer, the refusal names no remedy.
		advised, _ := quotaflags.Ask(ctx, a.App, quotaflags.Program, values, f.inputs.Ask)
		return 0, exitcode.Usagef("the job was not started: it needs %s, and %s has %s%s. "+
			"To see what to change in the script, run: %s",
			r.DescribeNeed(), card, cli.MiB(r.CardTotal), advised.Advice.Hint(), recommendCommand(c.Flags(), q))
	}
	warnings := r.Warnings()
	if f.strict && len(warnings) > 0 {
		a.printWarnings(warnings)
		return 0, exitcode.Usagef("the job was not started: its cap may be too low; leave out --strict to run it")
	}
	if err := a.checkFreeMemory(f, r.Quota, r.Reserve); err != nil {
		return 0, err
	}
	if settings, ok := jobspec.EnvForJob(r, q.Torch)[allocator.EnvConf]; ok { // torch before 2.10 reads no other name
		q.Env = append(q.Env, allocator.EnvConf+"="+settings)
	}
	reporting := jobspec.Reporting{Fleet: a.FleetForOwnJob(), Params: map[string]string{}}
	reporting.MarginSetting = "fleetctl run --margin"
	if err := cli.ParsePairs("--param", q.Params, reporting.Params); err != nil {
		return 0, err
	}
	variable := reporting.Variable(r)
	q.Env = append(q.Env, variable.Name+"="+variable.Value)
	fmt.Fprintf(a.Err, "fleetctl: cap %s on %s for %s\n", cli.MiB(r.Quota), card, jobspec.DescribeJob(r))
	for _, assumption := range jobspec.ListAssumptions(r) {
		fmt.Fprintln(a.Err, "fleetctl:", assumption)
	}
	a.printWarnings(lists.AddNew(warnings, q.WarnOfMemory(r)))
	for _, note := range r.ReportNotes("--margin") {
		fmt.Fprintln(a.Err, "fleetctl: note:", cli.OneLine(note))
	}
	return r.Quota, ctx.Err()
}

// printWarnings names this program in each line, since the job's output follows.
func (a *app) printWarnings(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(a.Err, "fleetctl: warning:", cli.OneLine(warning))
	}
}
