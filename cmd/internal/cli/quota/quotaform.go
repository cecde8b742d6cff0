package quota

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// The forms of an answer.
const (
	formatTable = "table"
	formatJSON  = "json"
)

func formats() []string { return append([]string{formatTable, formatJSON}, jobspec.Formats()...) }

// formsHelp ends the help of a command with --format.
const formsHelp = `

  env         shell exports: PyTorch's cap, or MPS's limit with --kind process
  slurm       those, and --gres: a whole GPU, shards with --shards-per-gpu, or a share
              of MPS's threads with --kind process. --mem-per-gpu is host memory.
  kubernetes  a part of a pod, to merge into yours: a whole GPU and PyTorch's cap
  dra         a ResourceClaimTemplate for the reserve, and the pod's lines with the cap
  hami        a part of a pod with nvidia.com/gpumem, which counts the CUDA context too
  mps         the NVIDIA device plugin's even split of a card, and a pod with MPS's limit

Every format sets --env too, as the quota holds only under it. PyTorch takes its cap
as a fraction of one card, so a fraction is printed only when the card is known, and
needs torch 2.10 (see --torch). "fleetctl run --cap" takes bytes, and works with any torch.
The fraction goes among the allocator's settings, so none is printed for a swept job that
reads or sets those itself. Start such a job with "fleetctl run".`

// formFlags say in which form an answer is wanted, and what a scheduler's form
// needs to know beside it.
type formFlags struct {
	jobspec.Options
}

func (f *formFlags) add(c *cobra.Command) {
	c.Long += formsHelp
	fl := c.Flags()
	fl.StringVar(&f.Format, "format", formatTable, strings.Join(formats(), ", "))
	fl.IntVar(&f.Shards, "shards-per-gpu", 0, "with --format slurm: ask for shards; the number that gres.conf gives each GPU")
}

// check settles the format and the kind that it implies.
func (f *formFlags) check(q *quotaflags.Question, asJSON bool) error {
	if asJSON {
		if f.Format != formatTable && f.Format != formatJSON {
			return exitcode.Usagef("--json and --format %s exclude each other", f.Format)
		}
		f.Format = formatJSON
	}
	if !slices.Contains(formats(), f.Format) {
		return exitcode.Usagef("--format is %q, and must be one of %s", f.Format, strings.Join(formats(), ", "))
	}
	if f.Shards < 0 || f.Shards > jobspec.MaxShards {
		return exitcode.Usagef("--shards-per-gpu is %d, and must be between 1 and %d (0 for none)", f.Shards, jobspec.MaxShards)
	}
	if jobspec.LimitsProcess(f.Format) {
		q.Kind = cmp.Or(q.Kind, string(proto.QuotaProcess))
	}
	var err error
	f.Torch = q.Torch
	f.Card, err = q.Card()
	return err
}

// write prints the answer in a scheduler's form. The error says which kind of
// quota the form can carry.
func (f *formFlags) write(w io.Writer, r api.Recommendation) error {
	spec, err := jobspec.New(r, f.Options)
	if err != nil {
		return err
	}
	text, err := spec.Text()
	fmt.Fprint(w, text)
	return err
}
