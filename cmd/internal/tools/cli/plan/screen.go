package plan

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// shownUnfit is how many proteins that do not fit, or are skipped, are named without --explain.
const shownUnfit = 5

func (o *options) print(p *foldplan.Plan) error {
	o.Warn(p.Warnings...)
	if o.JSON {
		return cli.WriteJSON(o.Out, p)
	}
	t := cli.NewTable(o.Out)
	t.Field("fits", fmt.Sprintf("%d of %s on %s", p.Planned(), lists.Counted(p.Total(), "protein"),
		cli.OneLine(p.Card().String())))
	if p.Planned() > 0 {
		var methods []string
		for _, m := range p.Methods() {
			if m.Kind != "unfit" {
				methods = append(methods, fmt.Sprintf("%d %s (up to length %d)", len(m.Lengths), m.Text, m.Lengths[len(m.Lengths)-1]))
			}
		}
		t.Field("time", describeTime(p))
		t.Field("method", strings.Join(methods, ", "))
		t.Field("reserve", fmt.Sprintf("up to %d MiB of each card, which must be free; if less is free, give that with --card-memory", p.Reserve()/proto.MiB))
	}
	t.Field("assumes", p.DescribeModel()+" (see --param)")
	label := "too large"
	for i, u := range p.Unfit {
		if i == shownUnfit && !o.explain {
			t.Field(label, fmt.Sprintf("and %d more, down to length %d; --explain lists them all", len(p.Unfit)-i, p.Unfit[len(p.Unfit)-1].SeqLen))
			break
		}
		t.Field(label, fmt.Sprintf("%.60s (length %d) %s", cli.OneLine(u.Name), u.SeqLen, u.DescribeCard()))
		label = " "
	}
	o.addSkipped(t, p)
	t.Fields("note", p.Notes)
	o.addNextStep(t, p)
	t.Flush()
	if o.explain && p.Planned() > 0 {
		o.printGroups(p)
	}
	return nil
}

// describeTime puts the GPU that was timed beside the number, where it is not the user's.
func describeTime(p *foldplan.Plan) string {
	seconds := foldplan.FormatSeconds(p.Seconds)
	if timed, _ := cards.Lookup(p.TimedOn); timed.Name != p.GPU {
		return fmt.Sprintf("not known for your card; %d x %s would take about %s, and other cards can be several times slower",
			p.Cards, p.TimedOn, seconds)
	}
	return fmt.Sprintf("about %s on %s (%s)", seconds, lists.Counted(p.Cards, "card"), p.DescribeTime())
}

func (o *options) addSkipped(t *cli.Table, p *foldplan.Plan) {
	label := "skipped"
	for i, s := range p.Skipped {
		if i == shownUnfit && !o.explain {
			t.Field(label, fmt.Sprintf("and %d more; --explain lists them all", len(p.Skipped)-i))
			break
		}
		t.Field(label, cli.OneLine(s.String()))
		label = " "
	}
}

func (o *options) addNextStep(t *cli.Table, p *foldplan.Plan) {
	script := func(name string) string {
		path := filepath.Join(o.folder, name)
		if path[0] == '-' {
			path = "./" + path
		}
		return cli.Quoted(path)
	}
	switch {
	case p.Planned() == 0 && p.Params["stem"] == "float32":
		t.Row("next", "plan without --param stem=float32, or for a larger card with --gpu; no folder was written")
	case p.Planned() == 0:
		t.Row("next", "plan for a larger card with --gpu; no folder was written")
	case !p.HasSequences():
		t.Row("next", "to write the scripts, give the sequences as a FASTA file and add -o FOLDER")
	case o.folder == "":
		t.Row("next", "add -o FOLDER to write the scripts")
	default:
		t.Row("next", "sh "+script("run.sh"))
		t.Row("on Slurm", "sbatch "+script("slurm.sh"))
	}
}

func (o *options) printGroups(p *foldplan.Plan) {
	fmt.Fprintf(o.Out, "\nMemory: %s.\nAll groups use %s.\n", p.DescribeSource(), proto.EnvString(p.Groups[0].Env))
	t := cli.NewTable(o.Out, "CARD", "PROTEINS", "LENGTHS", "BATCH", "CHUNK", "CAP", "RESERVE", "TIME")
	for _, g := range p.Groups {
		t.Row(strconv.Itoa(g.Card), strconv.Itoa(len(g.Names)), cli.Span(g.SeqLen), strconv.Itoa(g.Batch), strconv.Itoa(g.Chunk),
			g.Cap.String(), g.Reserve.String(), foldplan.FormatSeconds(g.Seconds))
	}
	t.Flush()
}
