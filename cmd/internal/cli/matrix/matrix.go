package matrix

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// maxMatrix is more than package matrix takes, so that it is the one to name the limit.
const maxMatrix = 4 << 20

// readSource reads a matrix file, or stdin for "-". It returns UTF-8, since JSON carries nothing else to the fleet.
func (a *app) readSource(path string) ([]byte, error) {
	source, _, err := a.ReadInput(path, "the matrix file", maxMatrix)
	if _, isFile := errors.AsType[*fs.PathError](err); isFile {
		return nil, fmt.Errorf("%w: name one that can be read, or - for stdin", err)
	}
	if err != nil || utf8.Valid(source) {
		return source, err
	}
	text, err := plaintext.Decode(source)
	if err != nil {
		return nil, exitcode.Usagef("%s: %v", path, err)
	}
	return []byte(text), nil
}

// readMatrix reads a matrix file and checks it under the overrides.
func (a *app) readMatrix(path string, set []string) ([]byte, error) {
	source, err := a.readSource(path)
	if err != nil {
		return nil, err
	}
	_, err = matrix.Parse(source, matrix.Options{Set: set, New: true})
	return source, badMatrix(path, err)
}

// badMatrix shows every problem of a file with its place.
func badMatrix(path string, err error) error {
	if problems, ok := errors.AsType[matrix.Problems](err); ok {
		return exitcode.Usagef("%s has errors\n%s", path, strings.TrimRight(problems.String(), "\n"))
	}
	return exitcode.WrongInput(err)
}

func (a *app) notices(n matrix.Problems) {
	if len(n) > 0 {
		fmt.Fprintln(a.Err, strings.TrimRight(n.String(), "\n"))
	}
}

// expandedSearch leaves out the number of check runs where it is the default.
type expandedSearch struct {
	proto.Search
	Checks *int `json:"checks,omitempty"`
}

// expansionDocument is what `matrix expand --json` prints.
type expansionDocument struct {
	Name     string          `json:"name"`
	Search   expandedSearch  `json:"search"`
	Cells    []expandedCell  `json:"cells"`
	Estimate matrix.Estimate `json:"estimate"`
	Notices  matrix.Problems `json:"notices"`
}

type expandedCell struct {
	ID proto.CellID `json:"id"`
	proto.Cell
}

// expandedID is a cell's id; empty where only a fleet knows the GPU or the driver.
func expandedID(c proto.Cell) proto.CellID {
	_, isCommand := c.Workload.Command()
	isDriverOpen := c.Driver == matrix.Installed || matrix.IsDriverBranch(c.Driver)
	if isCommand || c.GPU == matrix.Installed || isDriverOpen {
		return ""
	}
	return c.ID()
}

func (a *app) matrixExpandCommand() *cobra.Command {
	var set []string
	c := &cobra.Command{Use: "expand FILE", Short: "List the cells (combinations of settings) of a matrix file, without a fleet", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			source, err := a.readSource(args[0])
			if err != nil {
				return err
			}
			e, err := matrix.Expand(source, matrix.Options{Set: set, Placeholder: true, New: true})
			if err != nil {
				return badMatrix(args[0], err)
			}
			if a.JSON {
				d := expansionDocument{Name: e.Name, Search: expandedSearch{Search: e.Search}, Estimate: e.Estimate(), Notices: e.Notices, Cells: []expandedCell{}}
				if e.Search.Checks != proto.DefaultChecks {
					d.Search.Checks = &e.Search.Checks
				}
				for _, cell := range e.Cells {
					d.Cells = append(d.Cells, expandedCell{expandedID(cell), cell})
				}
				return cli.WriteJSON(a.Out, d)
			}
			a.notices(e.Notices)
			t := cli.NewTable(a.Out, "CELL", "WORKLOAD", "GPU", "DRIVER", "LENGTH", "BATCH", "CHUNK", "QUOTA", "ENVIRONMENT")
			variants := variant.NamesOf(e.Cells, func(c proto.Cell) proto.Workload { return c.Workload })
			for _, cell := range e.Cells {
				job := cell.Workload.String() + cli.Prefixed(" ", variants.Name(cell.Workload))
				if params := cell.Workload.DescribeCommandParams(); params != "" {
					job = cell.Workload.Name + " " + params
				}
				t.Row(string(expandedID(cell)), job, cell.GPU, cell.Driver, fmt.Sprint(cell.SeqLen),
					fmt.Sprint(cell.Batch),
					fmt.Sprint(cell.ChunkSize), string(cell.QuotaKind), proto.EnvString(cell.Env))
			}
			t.Flush()
			fmt.Fprintf(a.Out, "\n%s\n", e.Estimate())
			return nil
		}}
	c.Flags().StringArrayVar(&set, "set", nil, "override a key, like axes.seq_len=128,256; may be repeated")
	return c
}

func (a *app) matrixSchemaCommand() *cobra.Command {
	return &cobra.Command{Use: "schema", Short: "Print the JSON Schema of matrix files, for editors", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.Out, matrix.Schema())
			return err
		}}
}

func (a *app) matrixSubmitCommand() *cobra.Command {
	var set []string
	var origin string
	var again, remeasure, wait, yes bool
	c := &cobra.Command{Use: "submit FILE", Short: "Submit a matrix to the fleet",
		Args: func(c *cobra.Command, args []string) error {
			if remeasure && len(args)+len(set) == 0 {
				return nil
			}
			return cobra.ExactArgs(1)(c, args)
		},
		Long: `Submit sends a matrix file to the coordinators, which start a sweep. Submitting the
same file twice is safe: you get the same sweep, and finished cells do not run again.

With --remeasure they do, as after a firmware change. Earlier sweeps keep their results,
and matrix diff compares the new ones with them. A cell whose runs have varied keeps the
highest of them; if the job needs less now, give FILE with --remeasure and --again.

Without FILE, --remeasure brings back every sweep that cluster status lists as out of date
or missing a GPU, and measures each size that jobs have reported as too tight. It runs only
the missing or outdated cells, once for each change, so you can run it every night. Add
--again to retry cells that have failed since. --json prints one document for each sweep.

A matrix without target.gpu runs on every GPU model that has an agent.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			o, err := proto.ParseOrigin(cmp.Or(origin, string(proto.OriginMeasured)))
			if err != nil || o == proto.OriginImported {
				return exitcode.Usagef("--origin must be measured or simulated, not %q", origin)
			}
			if len(args) == 0 {
				return a.remeasureOutdated(ctx, client, remeasureOptions{proto.Origin(origin), again, wait})
			}
			source, err := a.readMatrix(args[0], set)
			if err != nil {
				return err
			}
			if origin == "" && slices.Equal(onlineOrigins(ctx, client), []string{string(proto.OriginSimulated)}) { // measured cells would wait for ever
				o = proto.OriginSimulated
				fmt.Fprintln(a.Err, "note: every agent is simulated, so the results will be simulated too")
			}
			s := api.Submission{Source: string(source), Set: set, Origin: o, Again: again, Remeasure: remeasure, Request: rand.Text()}
			s.ReplacePolicy = yes
			reply, err := submit(ctx, client, s, wait, a.Err)
			if err != nil {
				return otherOrigin(ctx, client, o, a.Explain(err))
			}
			if reply.New+reply.Known == 0 && !remeasure {
				cli.WriteText(a.Err, "", "note: every cell has finished already, so only missing test runs are made; "+
					"--remeasure runs the cells again, and --again only those without a result")
			}
			if wait {
				a.submitted(a.Err, reply)
				return a.follow(ctx, client, reply.Matrix.ID, false)
			}
			return a.printStarted(ctx, client, reply)
		})}
	f := c.Flags()
	f.StringArrayVar(&set, "set", nil, "override a key, like axes.seq_len=128,256; may be repeated")
	f.StringVar(&origin, "origin", "",
		"measured (real GPUs) or simulated (default: measured, unless all agents are simulated; without FILE, both)")
	f.BoolVar(&again, "again", false, "start a new sweep: retry failed cells, and update and test outdated formulas")
	f.BoolVar(&remeasure, "remeasure", false, "start a new sweep that runs finished cells again")
	f.BoolVar(&yes, "yes", false, "replace a rollout policy of the same name that has another workload or parameters")
	f.BoolVar(&wait, "wait", false, "wait until the sweep finishes, then print its status")
	cli.ExplainFlag(c, &a.explain, sweepDetails)
	return c
}

// printStarted tells of a sweep that the command does not wait for.
func (a *app) printStarted(ctx context.Context, client *api.Client, reply coordinator.SubmitReply) error {
	sweep := follower{client: screenReader{Client: client}, id: reply.Matrix.ID}
	if report, err := sweep.look(ctx, time.Now()); err == nil {
		a.TellWaits(report.Waits)
	}
	if a.JSON {
		a.notices(reply.Notices)
		return cli.WriteJSON(a.Out, reply)
	}
	a.submitted(a.Out, reply)
	fmt.Fprintf(a.Out, "watch it with: fleetctl matrix status %s --watch\n", reply.Matrix.ID)
	return nil
}

func (a *app) submitted(w io.Writer, r coordinator.SubmitReply) {
	a.notices(r.Notices)
	const form = "%s: %s new, %d in progress, %d finished already\n"
	fmt.Fprintf(w, form, r.Matrix.ID, lists.Counted(r.New, "cell"), r.Known, r.Settled)
}

func (a *app) matrixStatusCommand() *cobra.Command {
	var wait, watch bool
	c := &cobra.Command{Use: "status SWEEP", Short: "Show a sweep's progress and results", Args: cobra.ExactArgs(1),
		Long: `Status first says whether the matrix's answers are trusted on today's GPUs, and if not,
what to do. It then shows the sweep's progress, what it waits for, why cells failed, and each
cell's boundary, cap and reserve. The last two are those that quota recommend gives now.
SWEEP is a sweep id, or a matrix name (meaning its newest sweep).`,
		Example: "  fleetctl matrix status nightly\n  fleetctl matrix status nightly-2794c5ed --watch",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			if wait || watch {
				report, err := a.sweepAwaited(ctx, screenReader{Client: client}, args[0])
				if err != nil {
					return err
				}
				return a.follow(ctx, client, report.Matrix.ID, watch)
			}

			report, err := a.SweepNamed(ctx, a.readerFor(client), args[0])
			if err != nil {
				return err
			}
			a.TellWaits(report.Waits)
			return a.printStatus(ctx, client, report)
		})}
	c.Flags().BoolVar(&wait, "wait", false, "wait until the sweep finishes")
	c.Flags().BoolVar(&watch, "watch", false, "show live progress until the sweep finishes")
	cli.ExplainFlag(c, &a.explain, sweepDetails)
	return c
}

// sweepAwaited is sweepNamed for those who wait anyway: a fleet that does not
// answer for a moment is waited for, and said.
func (a *app) sweepAwaited(ctx context.Context, client cli.Sweeps, name string) (proto.Report, error) {
	deadline, said := time.Now().Add(silenceLimit), false
	for range cli.Poll(ctx, followEvery) {
		report, err := a.SweepNamed(ctx, client, name)
		if err == nil || ctx.Err() != nil || errors.As(err, new(*exitcode.Error)) || time.Now().After(deadline) { // wrong input does not pass
			return report, err
		}
		if !said {
			fmt.Fprintf(a.Err, "%v; waiting for an answer\n", err)
		}
		said = true
	}
	return proto.Report{}, context.Cause(ctx)
}

func (a *app) matrixCancelCommand() *cobra.Command {
	return &cobra.Command{Use: "cancel SWEEP", Short: "Cancel a sweep; cells shared with another sweep keep running", Args: cobra.ExactArgs(1),
		Long: `Cancel stops a sweep and keeps its results. It also ends the sweep's rollout policy
(rollout in the matrix file), even if the sweep finished long ago: new drivers then
no longer start sweeps. SWEEP is an id, or the name of a matrix that has one active sweep.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			answer, err := a.CancelNamed(ctx, client, args[0])
			if err != nil {
				return err
			}
			return a.Print(answer, "%s cancelled; %s withdrawn\n", answer.ID, lists.Counted(answer.Closed, "task"))
		})}
}

// follow waits until a sweep is settled, shows progress on the way, and prints
// the status document.
func (a *app) follow(ctx context.Context, client *api.Client, id proto.MatrixID, watch bool) error {
	p := newProgress(a.Err)
	p.watch = watch
	p.verbose = a.Verbose()
	p.explain = a.explain
	report, err := awaitSettled(ctx, a.readerFor(client), id, p)
	if err != nil {
		return a.Explain(err)
	}
	return a.printStatus(ctx, client, report)
}
