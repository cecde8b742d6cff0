package coefficients

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) exportCommand() *cobra.Command {
	var read reading
	var format, file string
	c := &cobra.Command{Use: "export", Short: "Write coefficients to a file, as JSON or CSV", Args: cobra.NoArgs,
		Long: `Export writes the newest coefficients. "fit predict" reads the JSON form, and
"coefficients import" loads it into another fleet. The CSV form has one line for
each term, for spreadsheets. Size jobs only by the lines whose last column, trusted,
is true. It is false for the peaks (allocated, reserved and process), which have no margin.

Pieces of a cap or reserve that are not trusted are left out and named, and the exit code is
then 3. If none is left, it writes nothing and exits with 2. --production leaves out the peaks,
and writes nothing unless all other pieces are trusted and measured on a real GPU.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			if format != "json" && format != "csv" {
				return exitcode.Usagef("--format must be json or csv, not %q", format)
			}
			if a.JSON && format == "csv" {
				return exitcode.Usagef("--json and --format csv exclude each other")
			}
			read.compact = read.compact && format == "json" // the CSV needs the fit, which is in the field model
			answer, err := client.Coefficients(ctx, read.query())
			if err != nil {
				return a.explainRefusal(err, &read)
			}
			a.tellMissing(answer)
			cli.WriteEscapedNotes(a.Err, answer.Messages())
			if err := read.checkStrictly(answer); err != nil {
				return err
			}
			if err := exportFile.Check(file); err != nil && file != "-" {
				return err
			}
			err = a.ToFile(file, func(w io.Writer) error {
				if format == "csv" {
					return writeCoefficientCSV(w, answer)
				}
				return cli.WriteJSON(w, tablefit.Document{Coefficients: answer.Coefficients})
			})
			if n := len(answer.Coefficients); err == nil && file != "-" {
				err = a.Print(exported{File: file, Coefficients: n}, "%s: %d coefficients\n", file, n)
			}
			return cmp.Or(err, a.tellLeftOut(answer))
		})}
	read.add(c)
	read.addRevision(c)
	a.TrustFlags(c)
	c.Flags().StringVar(&format, "format", "json", "json or csv")
	c.Flags().StringVarP(&file, "output", "o", "-", "the file, - for stdout")
	return c
}

// exported is what `coefficients export -o FILE --json` prints.
type exported struct {
	File         string `json:"file"`
	Coefficients int    `json:"coefficients"`
}

// writeCoefficientCSV writes one line for each term of each group and target.
func writeCoefficientCSV(w io.Writer, answer api.CoefficientList) error {
	all := formulaset.Set(answer.Coefficients).WithTermsOfFit()
	trusted := all.ListTrusted()
	out := csv.NewWriter(w)
	out.Write([]string{"origin", "workload", "params", "gpu", "driver", "cuda", "torch", "chunk_size", "env", "quota_kind", "target", "term",
		"value", "unit", "lo", "hi", "residual_max_rel", "seq_len_from", "seq_len_to", "batch_from", "batch_to", "points", "revision",
		"check_runs", "check_misses", "check_replays", "check_verdict", "check_runs_in_domain", "trusted"})
	number := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for i, c := range all {
		g, checked := c.Group, cmp.Or(c.Checked, &proto.Checked{})
		env := inCell(cmp.Or(proto.EnvString(g.Env), "none")) // pandas drops the rows of an empty one when it groups
		for _, t := range c.Terms {
			out.Write([]string{string(c.Origin), inCell(g.Workload.Name), inCell(proto.EnvString(g.Workload.Params)), inCell(g.GPU), inCell(g.Driver),
				inCell(g.CUDA), inCell(g.Torch), strconv.Itoa(g.ChunkSize), env, string(c.QuotaKind),
				inCell(c.Target), inCell(t.Name), number(t.Value), inCell(t.Unit), number(t.Lo), number(t.Hi),
				number(c.ResidualMaxRel), strconv.Itoa(c.Domain.SeqLen[0]), strconv.Itoa(c.Domain.SeqLen[1]), strconv.Itoa(c.Domain.Batch[0]),
				strconv.Itoa(c.Domain.Batch[1]), strconv.Itoa(c.Points), strconv.Itoa(c.Revision),
				strconv.Itoa(checked.Runs), strconv.Itoa(checked.Misses), strconv.Itoa(checked.Replays),
				inCell(checked.Verdict), strconv.Itoa(checked.RunsInDomain), strconv.FormatBool(trusted[i])})
		}
	}
	out.Flush()
	return out.Error()
}

// inCell is a text that a spreadsheet shows and does not calculate.
func inCell(text string) string {
	if text != "" && strings.ContainsAny(text[:1], "=+-@\t\r\n") {
		return "'" + text
	}
	return text
}

func (a *app) importCommand() *cobra.Command {
	var labels tablefit.Labels
	c := &cobra.Command{Use: "import FILE|-", Short: "Import a table of runs, or coefficients of another fleet", Args: cobra.ExactArgs(1),
		Long: `Import stores coefficients in the fleet. It takes a table of runs, which it fits as
"fit runs" does, or the JSON of "coefficients export" or "fit runs". Imported
coefficients never mix with measured or simulated ones: ask for them with
--origin imported. Warnings about the table are printed and stored with them.`,
		Example: "  fleetctl coefficients import my_runs.csv --gpu 'NVIDIA GeForce RTX 5090' --driver 575.57.08",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			models, err := a.readImport(args[0], labels)
			if err != nil {
				return err
			}
			reply, err := cli.UntilLeader(ctx, func(ctx context.Context) (coordinator.ImportReply, error) { return client.Import(ctx, models) })
			if err != nil {
				return a.Explain(err)
			}
			for _, note := range tablefit.NotesOf(models) {
				fmt.Fprintln(a.Err, "note: "+cli.OneLine(note))
			}
			return a.Show(reply, func(w io.Writer) {
				for _, g := range reply.Groups {
					word := "unchanged"
					if g.Changed {
						word = "imported"
					}
					fmt.Fprintf(w, "%s: %s, revision %d (%s)\n",
						tablefit.GroupLabel(g.Group), word, g.Revision, strings.Join(g.Targets, ", "))
				}
			})
		})}
	labels.AddFlags(c)
	return c
}

// readImport reads either kind of file.
func (a *app) readImport(path string, labels tablefit.Labels) ([]proto.Coefficients, error) {
	data, name, err := a.ReadInput(path, "the runs", runtable.Limit)
	if err != nil {
		return nil, err
	}
	var document tablefit.Document
	text, err := runtable.Text(data)
	if json.Unmarshal([]byte(text), &document) == nil && document.Coefficients != nil {
		if err != nil {
			return nil, exitcode.Usagef("%s: %v", name, err)
		}
		origins := map[string]proto.Origin{}
		for i := range document.Coefficients {
			c := &document.Coefficients[i]
			key := fmt.Sprint(c.Group, c.QuotaKind, c.Target)
			if o, ok := origins[key]; ok && o != c.Origin {
				return nil, exitcode.Usagef("%s holds %s of two origins, %s and %s, and would import one over the other: export one, with coefficients export --origin ORIGIN",
					name, tablefit.GroupLabel(c.Group), o, c.Origin)
			}
			origins[key] = c.Origin
			if c.Origin != proto.OriginImported {
				c.Notes = append(slices.Clone(c.Notes), fmt.Sprintf("%s by another fleet, imported here", c.Origin))
				c.Origin = proto.OriginImported
			}
		}
		return document.Coefficients, nil
	}
	all, err := tablefit.Fit(a.Err, data, name, labels)
	return tablefit.CoefficientsOf(all), err
}
