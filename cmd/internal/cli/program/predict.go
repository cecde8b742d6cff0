package program

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

type predictOptions struct {
	cli.ReplayFlags
	cli.CardFlags
	memorymodel.Size
	extrapolate bool
}

func (a *app) predictCommand() *cobra.Command {
	var o predictOptions
	c := &cobra.Command{Use: "predict FILE|-", Short: "Predict the memory for a length or batch size that was not recorded", Args: cobra.ExactArgs(1),
		Example: "  fleetctl program predict train.program --batch 40\n  fleetctl program predict esmfold.program --seq-len 640",
		RunE: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed
			if given("seq-len") && o.SeqLen < 1 || given("batch") && o.Batch < 1 || o.Chunk < 0 || max(o.SeqLen, o.Batch) > memorymodel.MaxValue {
				return exitcode.Usagef("--seq-len and --batch must be at least 1 and at most %d, --chunk-size at least 0", memorymodel.MaxValue)
			}
			return a.predict(cmd.Context(), o, args[0])
		}}
	fl := c.Flags()
	fl.IntVar(&o.SeqLen, "seq-len", 0, "sequence length (required if the recordings differ in it)")
	fl.IntVar(&o.Batch, "batch", 0, "batch size (default: that of the recordings, or 1)")
	fl.IntVar(&o.Chunk, "chunk-size", 0, "chunk size, 0 for none")
	fl.BoolVar(&o.extrapolate, "extrapolate", false, "also answer outside the range that the model covers")
	o.Add(c)
	o.AddCardFlags(c)
	return c
}

// readModel reads a file of `program build`, or stdin for "-".
func (a *app) readModel(path string) (*memorymodel.File, error) {
	in, name, err := a.Input(path, "the memory model")
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return memorymodel.Read(in, name)
}

func (a *app) predict(ctx context.Context, o predictOptions, path string) error {
	kind, err := proto.ParseQuotaKind(o.Kind)
	if err != nil {
		return exitcode.WrongInput(err)
	}
	if err := o.Resolve(); err != nil {
		return err
	}
	m, err := a.readModel(path)
	if err != nil {
		return exitcode.WrongInput(err)
	}
	fixed := m.FixedSize()
	switch {
	case o.SeqLen == 0 && fixed.SeqLen == 0:
		return exitcode.Usagef("give the length to predict with --seq-len")
	case fixed.SeqLen > 0 && o.Batch == 0, fixed.SeqLen == memorymodel.NoLength && o.SeqLen > fixed.SeqLen:
		return exitcode.Usagef("this model varies the batch size only: give --batch, and no --seq-len")
	}
	o.SeqLen, o.Batch = cmp.Or(o.SeqLen, fixed.SeqLen), cmp.Or(o.Batch, fixed.Batch, 1)
	p, err := m.Predict(memorymodel.Question{Size: o.Size, Kind: kind, Env: o.Env}, o.extrapolate, func() bool { return ctx.Err() != nil })
	if err != nil {
		return cmp.Or(ctx.Err(), exitcode.WrongInput(err))
	}
	if m.IsBelowRecordings(o.SeqLen) {
		p.Notes = append(p.Notes, "this length is below all recorded ones: "+memorymodel.ShortInputRisk+". Record it to be sure")
	}
	if p.Cap > 0 {
		p.Evidence = recording.OnCard(p.Evidence, o.Card)
		p.Result = sizing.Size(p.Evidence, o.Card)
	}
	question := o.Size.String() + ", " + o.Describe(o.Kind+" quota", trace.Meta{Stack: m.Stack, Cell: proto.Cell{Workload: m.Workload}})
	return a.Show(p, func(w io.Writer) { writePrediction(w, p, o, question) })
}

func writePrediction(w io.Writer, p memorymodel.Prediction, o predictOptions, question string) {
	t := cli.NewTable(w)
	t.AddMisfit(p.Result, o.Card)
	t.AddBoundary(p.Boundary.Boundary.Boundary, o.Kind)
	if p.Cap > 0 {
		t.AddSize(p.Evidence, o.Card, "")
	}
	if p.Reserve > 0 && p.Reserve <= o.Card.Usable {
		t.Field("fits", "yes: "+o.Card.String()+"; assumes an empty GPU")
	}
	t.AddEdges(p.Boundary.Boundary)
	t.Row("peak reserved", cli.MiB(proto.Bytes(p.PeakReserved)))
	t.Row("peak allocated", cli.MiB(proto.Bytes(p.PeakAllocated)))
	t.Field("for", question)
	t.Fields("error", memorymodel.DescribeErrors(p.LeftOut))
	switch {
	case p.Highest > p.Boundary.Boundary.Boundary:
		t.Field("note", "an estimate: if kernels take other workspaces at this size, the boundary may reach "+cli.MiB(p.Highest))
	case p.Estimated:
		t.Field("note", "an estimate: assumes the same operations as in the largest recording")
	case p.Layout:
		t.Field("note", "the boundary can move with the addresses that the driver assigns, usually by a few MiB")
	}
	t.Fields("note", p.Notes)
	t.Flush()
}
