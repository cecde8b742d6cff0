package program

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// cellsFlags are cli.CellFlags for several recordings, in their order. One batch or
// chunk size holds for all.
type cellsFlags struct {
	seqLen, batch, chunk []int
}

func (f *cellsFlags) add(c *cobra.Command) {
	fl := c.Flags()
	fl.IntSliceVar(&f.seqLen, "seq-len", nil, "sequence lengths of recordings that do not say theirs, like 128,192,256")
	fl.IntSliceVar(&f.batch, "batch", []int{1}, "sequences at once, with --seq-len: one for all, or one for each")
	fl.IntSliceVar(&f.chunk, "chunk-size", []int{0}, "trunk chunk sizes, with --seq-len: one for all, or one for each")
}

// set fills in what recording i of n does not say.
func (f *cellsFlags) set(i, n int, path string, meta *trace.Meta) error {
	if len(f.seqLen) == 0 {
		return nil
	}
	of := func(all []int) int { return all[min(i, len(all)-1)] }
	if len(f.seqLen) != n || len(f.batch) != 1 && len(f.batch) != n || len(f.chunk) != 1 && len(f.chunk) != n {
		return exitcode.Usagef("there are %d recordings: give --seq-len as many lengths, and --batch and --chunk-size one or as many", n)
	}
	one := cli.CellFlags{SeqLen: of(f.seqLen), Batch: of(f.batch), Chunk: of(f.chunk)}
	if one.SeqLen == 0 {
		return exitcode.Usagef("--seq-len is at least 1")
	}
	return one.Set(path, meta)
}
