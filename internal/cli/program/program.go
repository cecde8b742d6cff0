package program

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// programFile is what `program build` writes: a workload's allocation programs
// and what of its runs they came from.
type programFile struct {
	Version  int            `json:"version"`
	Workload proto.Workload `json:"workload"`
	Stack    proto.Stack    `json:"stack"`
	Origin   proto.Origin   `json:"origin,omitempty"`
	// Outside is what the process held beside the allocator, the most of any
	// recording; 0 when no recording says. Total is the card's.
	Outside proto.Bytes       `json:"outside_allocator_bytes,omitempty"`
	Total   proto.Bytes       `json:"device_total_bytes,omitempty"`
	Family  *allocator.Family `json:"programs"`
}

const programVersion = 1

// maxProgramFile is how long a program file may be; that of three ESMFold
// recordings takes 9 kB.
const maxProgramFile = 16 << 20

func (a *app) programCommand() *cobra.Command {
	c := &cobra.Command{Use: "program", Short: "Allocation programs: a few recordings say what every longer run allocates"}
	c.AddCommand(a.programBuildCommand(), a.programPredictCommand())
	return c
}

func (a *app) programBuildCommand() *cobra.Command {
	var out string
	var cells cellsFlags
	c := &cobra.Command{Use: "build TRACE...", Short: "Build a workload's programs from its recordings", Args: cobra.MinimumNArgs(1),
		Long: `Build finds, for one workload, the sequence of allocations with each size as an
exact polynomial in the sequence length, affine in the batch. Recordings that do
different things, or too few of them, are refused with what is missing.

Memory snapshots of PyTorch do not say their length: give --seq-len one for each
TRACE, in their order.`,
		Example: "  fleetctl program build L128_B1.parquet L192_B1.parquet L256_B1.parquet L320_B1.parquet -o esmfold.program",
		RunE: func(_ *cobra.Command, args []string) error {
			if out == "" {
				return exitcode.Usagef("name the file to write with -o")
			}
			p, err := buildProgram(args, cells)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			text, err := json.Marshal(p)
			if err != nil {
				return fmt.Errorf("encode the program: %w", err)
			}
			if err := os.WriteFile(out, append(text, '\n'), 0o644); err != nil {
				return fmt.Errorf("write %s: %w", out, err)
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, map[string]any{"file": out, "domains": domainsOf(p.Family), "recordings": len(args)})
			}
			fmt.Fprintf(a.Out, "%s: %d recordings of %s\n", out, len(args), cmp.Or(p.Workload.String(), "a workload that they do not name"))
			for _, d := range domainsOf(p.Family) {
				fmt.Fprintln(a.Out, "  "+d)
			}
			return nil
		}}
	c.Flags().StringVarP(&out, "output", "o", "", "file to write (required)")
	cells.add(c)
	return c
}

func domainsOf(f *allocator.Family) []string {
	out := []string{}
	for _, d := range f.Domains() {
		out = append(out, d.String())
	}
	return out
}

// buildProgram reads and checks recordings of one workload and builds from them.
func buildProgram(paths []string, cells cellsFlags) (*programFile, error) {
	p := &programFile{Version: programVersion}
	var recordings []allocator.Recording
	var kinds mixture
	for i, path := range paths {
		rec, err := recording.Read(path, trace.MostUsed)
		if err != nil {
			return nil, err
		}
		if err := cells.set(i, len(paths), path, &rec.Meta); err != nil {
			return nil, err
		}
		meta, name := rec.Meta, filepath.Base(path)
		if meta.Cell.SeqLen == 0 || meta.Cell.Batch == 0 {
			return nil, fmt.Errorf("%s does not say its sequence length and batch: give --seq-len, and --batch if it is not 1", name)
		}
		run, err := recording.New(rec, nil)
		if err == nil {
			err = run.RequireWhole()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		kinds.add(name, meta)
		if i == 0 {
			p.Workload, p.Stack, p.Origin, p.Total = meta.Cell.Workload, meta.Stack, meta.Origin, meta.DeviceTotal
		}
		if outside, known := meta.OutsideAllocator(); known {
			p.Outside = max(p.Outside, outside)
		}
		recordings = append(recordings, allocator.Recording{SeqLen: meta.Cell.SeqLen, Batch: meta.Cell.Batch, Chunk: meta.Cell.ChunkSize, Events: run.Events()})
	}
	if err := kinds.check(); err != nil {
		return nil, err
	}
	var err error
	if p.Family, err = allocator.BuildFamily(recordings); err != nil {
		return nil, fmt.Errorf("no program: %w%s", err, parts(paths, recordings))
	}
	return p, nil
}

// readProgram reads a file of `program build`, or stdin for "-".
func (a *app) readProgram(path string) (*programFile, error) {
	in, name, err := a.Input(path, "the program")
	if err != nil {
		return nil, err
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, maxProgramFile+1))
	if err != nil {
		return nil, fmt.Errorf("read the program: %w", err)
	}
	if len(text) > maxProgramFile {
		return nil, fmt.Errorf("%s is not a program file: it is larger than %s, which no program is", name, proto.Bytes(maxProgramFile))
	}
	p := &programFile{}
	if err := json.Unmarshal(text, p); err != nil {
		return nil, fmt.Errorf("%s is not a program file: %w", name, err)
	}
	switch {
	case p.Version == 0:
		return nil, fmt.Errorf("%s is not a program file: it names no program version; `fleetctl program build` writes one", name)
	case p.Version != programVersion:
		return nil, fmt.Errorf("%s is of program version %d, and this build reads version %d: build it again from the recordings with this build", name, p.Version, programVersion)
	case p.Family == nil:
		return nil, fmt.Errorf("%s is not a whole program file: it holds no programs; build it again from the recordings", name)
	}
	return p, nil
}

// PredictionDocument is the document of program predict.
type PredictionDocument struct {
	recording.Boundary
	PeakReserved  int64    `json:"peak_reserved_bytes"`
	PeakAllocated int64    `json:"peak_allocated_bytes"`
	InDomain      bool     `json:"in_domain"`
	Tested        string   `json:"tested"`
	Notes         []string `json:"notes,omitempty"`
}

func (a *app) programPredictCommand() *cobra.Command {
	var f cli.ReplayFlags
	var seqLen, batch, chunk int
	c := &cobra.Command{Use: "predict FILE|-", Short: "Say which quotas a run that was never made needs", Args: cobra.ExactArgs(1),
		Example: "  fleetctl program predict esmfold.program --seq-len 640 --batch 1",
		RunE: func(cmd *cobra.Command, args []string) error {
			if seqLen < 1 || batch < 1 || chunk < 0 {
				return exitcode.Usagef("--seq-len and --batch are at least 1, --chunk-size at least 0")
			}
			p, err := a.readProgram(args[0])
			if err != nil {
				return exitcode.WrongInput(err)
			}
			d, err := p.predict(cmd.Context(), f, seqLen, batch, chunk)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, d)
			}
			t := cli.BoundaryTable(a.Out, d.Boundary.Boundary)
			t.Row("peak reserved", cli.MiB(proto.Bytes(d.PeakReserved)))
			t.Row("peak allocated", cli.MiB(proto.Bytes(d.PeakAllocated)))
			t.Row("of", p.question(f, seqLen, batch, chunk))
			t.Row("program", testedText(d.Tested))
			for _, note := range d.Notes {
				t.Field("note", note)
			}
			if d.Layout {
				t.Row("note", "depends on the addresses that the driver hands out: some MiB either way")
			}
			return t.Flush()
		}}
	fl := c.Flags()
	fl.IntVar(&seqLen, "seq-len", 0, "sequence length in residues (required)")
	fl.IntVar(&batch, "batch", 1, "sequences at once")
	fl.IntVar(&chunk, "chunk-size", 0, "trunk chunk size, 0 for none")
	f.Add(c)
	c.MarkFlagRequired("seq-len")
	return c
}

// question is what a prediction is for.
func (p *programFile) question(f cli.ReplayFlags, seqLen, batch, chunk int) string {
	return f.Describe(f.Kind+" quotas", trace.Meta{Stack: p.Stack, Cell: proto.Cell{Workload: p.Workload, SeqLen: seqLen, Batch: batch, ChunkSize: chunk}})
}

// testedText says what stands behind a program.
func testedText(tested string) string {
	if tested == string(allocator.LeftOneOut) {
		return tested + ": each of its recordings was predicted from the others"
	}
	return tested + ": it has no more recordings than it needs"
}

func (p *programFile) predict(ctx context.Context, f cli.ReplayFlags, seqLen, batch, chunk int) (PredictionDocument, error) {
	domain, err := p.Family.Domain(seqLen, batch, chunk)
	if err != nil {
		return PredictionDocument{}, fmt.Errorf("%w; this program holds for %s", err, strings.Join(domainsOf(p.Family), "; "))
	}
	program, err := p.Family.At(seqLen, batch, chunk)
	if err != nil {
		return PredictionDocument{}, err
	}
	r, err := f.Apply(recording.FromProgram(program, trace.Meta{Stack: p.Stack, DeviceTotal: p.Total}, p.Outside))
	if err != nil {
		return PredictionDocument{}, err
	}
	b, uncapped, err := r.Sweep(func() bool { return ctx.Err() != nil })
	if err != nil {
		return PredictionDocument{}, err
	}
	return PredictionDocument{Boundary: b, PeakReserved: uncapped.PeakReserved, PeakAllocated: uncapped.PeakAllocated,
		InDomain: true, Tested: string(domain.Tested), Notes: r.Notes()}, nil
}
