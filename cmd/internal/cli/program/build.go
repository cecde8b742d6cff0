package program

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

type buildOptions struct {
	output string
	// Each list has no value, one for all recordings, or one for each.
	seqLen, batch, chunk []int
}

func (a *app) buildCommand() *cobra.Command {
	var o buildOptions
	c := &cobra.Command{Use: "build TRACE...", Short: "Build a memory model from recordings of one job", Args: cobra.MinimumNArgs(1),
		Long: `Build learns how each allocation of a job grows with the batch size, the length, or
both. Two recordings are enough for one variable; with three or more, one is left
out to measure the error. Where the runs differ in a few allocations, the model
follows the largest run and is marked as an estimate.

Recordings from a fleet know their sizes. For others, list the values in the order
of the files, or give one value for all.`,
		Example: `  fleetctl program build b2.parquet b4.parquet b6.parquet --batch 2,4,6 -o train.program
  fleetctl program build L128_B1.parquet L192_B1.parquet L256_B1.parquet L320_B1.parquet -o esmfold.program`,
		RunE: func(cmd *cobra.Command, paths []string) error { return a.build(cmd.Context(), o, paths) }}
	fl := c.Flags()
	fl.StringVarP(&o.output, "output", "o", "", "file to write (required)")
	fl.IntSliceVar(&o.seqLen, "seq-len", nil, "sequence length of each recording, like 128,192,256")
	fl.IntSliceVar(&o.batch, "batch", nil, "batch size of each recording, like 2,4,6 (default 1)")
	fl.IntSliceVar(&o.chunk, "chunk-size", nil, "chunk size of each recording (default: no chunks)")
	return c
}

func (a *app) build(ctx context.Context, o buildOptions, paths []string) error {
	if err := o.validate(paths); err != nil {
		return err
	}
	stop := func() bool { return ctx.Err() != nil }
	var inputs []memorymodel.Input
	for i, path := range paths {
		run, err := recording.Open(path, trace.MostUsed, stop)
		if err != nil {
			return err
		}
		size, err := o.sizeOf(i, path, run.Meta.Cell)
		if err != nil {
			return err
		}
		inputs = append(inputs, memorymodel.Input{Name: filepath.Base(path), Size: size, Run: run})
	}
	m, err := memorymodel.BuildFile(inputs, stop)
	if err != nil {
		return cmp.Or(ctx.Err(), exitcode.WrongInput(err))
	}
	if err := outfile.MemoryModel.Write(o.output, m.Write); err != nil {
		return err
	}
	doc := map[string]any{"file": o.output, "domains": m.DescribeRanges(), "recordings": len(paths), "left_out": append([]memorymodel.LeftOut{}, m.LeftOut...)}
	return a.Show(doc, func(w io.Writer) {
		t := cli.NewTable(w)
		t.Field("model", fmt.Sprintf("%s, from %d recordings of %s", o.output, len(paths), cmp.Or(m.Workload.String(), "one job")))
		t.Fields("covers", m.DescribeRanges())
		if m.Limited != nil {
			t.Field("limit", "larger sizes cannot be predicted: "+m.Limited.Error())
		} else {
			t.Fields("error", memorymodel.DescribeErrors(m.LeftOut))
		}
		t.Row("next", "fleetctl program predict "+cli.Quoted(o.output)+suggestFlags(m, inputs[len(inputs)-1].Size))
		t.Flush()
	})
}

// suggestFlags returns the flags of predict for twice a recorded size, if the model reaches that far.
func suggestFlags(m *memorymodel.File, recorded memorymodel.Size) string {
	fixed, factor := m.FixedSize(), 2
	if m.Limited != nil {
		factor = 1
	}
	flags := fmt.Sprintf(" --seq-len %d", factor*recorded.SeqLen)
	switch {
	case fixed.SeqLen > 0:
		flags = fmt.Sprintf(" --batch %d", factor*recorded.Batch)
	case fixed.Batch == 0:
		flags += fmt.Sprintf(" --batch %d", recorded.Batch)
	}
	if recorded.Chunk > 0 {
		flags += fmt.Sprintf(" --chunk-size %d", recorded.Chunk)
	}
	return flags
}

func (o *buildOptions) validate(paths []string) error {
	if o.output == "" {
		return exitcode.Usagef("name the file to write with -o")
	}
	if output, err := os.Stat(o.output); err == nil {
		for _, path := range paths {
			if input, err := os.Stat(path); err == nil && os.SameFile(input, output) {
				return exitcode.Usagef("-o would overwrite the recording %s: name another file", path)
			}
		}
	}
	for _, flag := range []struct {
		name   string
		values []int
		least  int
	}{{"--seq-len", o.seqLen, 1}, {"--batch", o.batch, 1}, {"--chunk-size", o.chunk, 0}} {
		if n := len(flag.values); n > 1 && n != len(paths) {
			return exitcode.Usagef("there are %d recordings, but %s has %d values: give one for each, or one for all", len(paths), flag.name, n)
		}
		if slices.ContainsFunc(flag.values, func(v int) bool { return v < flag.least || v > memorymodel.MaxValue }) {
			return exitcode.Usagef("%s must be at least %d and at most %d", flag.name, flag.least, memorymodel.MaxValue)
		}
	}
	return outfile.MemoryModel.Check(o.output)
}

// sizeOf returns the size of recording i. The flags must not contradict what it says itself.
func (o *buildOptions) sizeOf(i int, path string, cell proto.Cell) (memorymodel.Size, error) {
	pick := func(values []int, otherwise int) int {
		if len(values) == 0 {
			return otherwise
		}
		return values[min(i, len(values)-1)]
	}
	own := memorymodel.Size{SeqLen: cmp.Or(cell.SeqLen, memorymodel.NoLength), Batch: cmp.Or(cell.Batch, 1), Chunk: cell.ChunkSize}
	size := memorymodel.Size{SeqLen: pick(o.seqLen, own.SeqLen), Batch: pick(o.batch, own.Batch), Chunk: pick(o.chunk, own.Chunk)}
	switch {
	case cell.SeqLen == 0 && len(o.seqLen)+len(o.batch) == 0:
		return size, exitcode.Usagef("%s does not say its length or batch size: give --seq-len or --batch, with a value for each recording", path)
	case cell.SeqLen > 0 && size != own:
		return size, exitcode.Usagef("%s was recorded at %s, but the flags say %s", path, own, size)
	}
	return size, nil
}
