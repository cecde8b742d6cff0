package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// ReplayFlags are the quota kind and the allocator variables to replay under.
type ReplayFlags struct {
	Kind string
	Env  []string
}

// Add declares the flags.
func (f *ReplayFlags) Add(c *cobra.Command) {
	c.Flags().StringVar(&f.Kind, "kind", "allocator", "what the quota limits: allocator, device or process")
	c.Flags().StringArrayVar(&f.Env, "env", nil, "allocator environment variable to assume, as KEY=VALUE; may be repeated")
}

// Apply returns the run under the flags.
func (f *ReplayFlags) Apply(r *recording.Run) (*recording.Run, error) {
	kind, err := proto.ParseQuotaKind(f.Kind)
	if err != nil {
		return nil, exitcode.WrongInput(err)
	}
	return r.With(kind, f.Env)
}

// Describe names the quota, the recorded job and the variables that an answer is for.
func (f *ReplayFlags) Describe(quota string, m trace.Meta) string {
	job := m.Cell.Workload.Name
	if m.Cell.SeqLen > 0 {
		job += " " + CellPlace(proto.CellReport{SeqLen: m.Cell.SeqLen, Batch: m.Cell.Batch, ChunkSize: m.Cell.ChunkSize})
	}
	job = strings.TrimSpace(job + Prefixed(" on ", m.Stack.GPU))
	return quota + Prefixed(", ", job) + Prefixed(", driver ", m.Stack.Driver) + Prefixed(", with ", strings.Join(f.Env, " "))
}

// CellFlags say of which cell a recording is that does not say so itself.
type CellFlags struct {
	SeqLen, Batch, Chunk int
}

// Add declares the flags.
func (f *CellFlags) Add(c *cobra.Command) {
	fl := c.Flags()
	fl.IntVar(&f.SeqLen, "seq-len", 0, "sequence length of the run, if the recording lacks it")
	fl.IntVar(&f.Batch, "batch", 1, "batch size of the run, with --seq-len")
	fl.IntVar(&f.Chunk, "chunk-size", 0, "ESMFold chunk size of the run, with --seq-len; 0 for none")
}

// Set fills in what the recording does not say, and refuses to contradict it.
func (f *CellFlags) Set(path string, meta *trace.Meta) error {
	switch cell := &meta.Cell; {
	case f.SeqLen == 0:
		return nil
	case f.SeqLen < 1 || f.Batch < 1 || f.Chunk < 0:
		return exitcode.Usagef("--seq-len and --batch must be at least 1, --chunk-size at least 0")
	case cell.SeqLen != 0 && (cell.SeqLen != f.SeqLen || cell.Batch != f.Batch || cell.ChunkSize != f.Chunk):
		return exitcode.Usagef("%s was recorded with %s, which does not match --seq-len, --batch and --chunk-size", path, cell)
	default:
		cell.SeqLen, cell.Batch, cell.ChunkSize = f.SeqLen, f.Batch, f.Chunk
	}
	return nil
}
