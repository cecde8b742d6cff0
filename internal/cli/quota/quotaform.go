package quota

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// The forms of an answer.
const (
	formatTable      = "table"
	formatJSON       = "json"
	FormatSlurm      = "slurm"
	FormatKubernetes = "kubernetes"
	formatHAMi       = "hami"
	formatMPS        = "mps"
	formatDmem       = "dmem"
	formatECS        = "ecs"
	FormatEnv        = "env"
)

func formats() []string {
	return []string{formatTable, formatJSON, FormatSlurm, FormatKubernetes, formatHAMi, formatMPS, formatDmem, formatECS, FormatEnv}
}

// formsHelp ends the help of a command with --format.
const formsHelp = `

  env         shell exports: PyTorch's cap, or MPS's limit with --kind process
  slurm       those, and --gres: a whole GPU, shards with --shards-per-gpu, or a share
              of MPS's threads with --kind process. --mem-per-gpu is host memory.
  kubernetes  a part of a pod, to merge into yours: a whole GPU and PyTorch's cap
  hami        the same with nvidia.com/gpumem, which counts the CUDA context too
  mps         the NVIDIA device plugin's even split of a card, and a pod with MPS's limit
  dmem, ecs   a cgroup's dmem.max; a task definition for Amazon ECS (both untried)

Every form carries --env, as the quota holds only under it. The cap is the smallest
fraction of the card that torch turns into at least the quota: give --card-memory for
another card than the measured one. Before torch 2.10 the job has to set the cap
itself, and the form shows the call. Set one limit, not two.`

// maxShards is more than any card is divided into.
const maxShards = 1024

// FormFlags say in which form an answer is wanted, and what a scheduler's form
// needs to know beside it.
type FormFlags struct {
	Format string
	Card   string
	shards int
	Total  proto.Bytes
}

func (f *FormFlags) add(c *cobra.Command) {
	c.Long += formsHelp
	fl := c.Flags()
	fl.StringVar(&f.Format, "format", formatTable, strings.Join(formats(), ", "))
	cli.AmountFlag(c, &f.Card, "card-memory", "total memory of the card that the job will run on, as torch reports it (default: the card that the evidence is of)")
	fl.IntVar(&f.shards, "shards-per-gpu", 0, "with --format slurm: ask for shards, of which gres.conf gives a GPU so many")
}

// check settles the format and the kind that it implies.
func (f *FormFlags) check(q *quotaFlags, asJSON bool) error {
	if asJSON {
		if f.Format != formatTable && f.Format != formatJSON {
			return exitcode.Usagef("--json and --format %s exclude each other", f.Format)
		}
		f.Format = formatJSON
	}
	if !slices.Contains(formats(), f.Format) {
		return exitcode.Usagef("--format is %q, and must be one of %s", f.Format, strings.Join(formats(), ", "))
	}
	if f.shards < 0 || f.shards > maxShards {
		return exitcode.Usagef("--shards-per-gpu is %d, and must be between 1 and %d (0 for none)", f.shards, maxShards)
	}
	if slices.Contains([]string{formatHAMi, formatMPS, formatDmem, formatECS}, f.Format) {
		q.kind = cmp.Or(q.kind, string(proto.QuotaProcess))
	}
	var err error
	f.Total, err = cli.ParseAmountFlag("--card-memory", f.Card)
	return err
}

// write prints the answer in a scheduler's form. The error says which kind of
// quota the form can carry.
func (f *FormFlags) write(w io.Writer, r api.Recommendation) error {
	sheet, err := f.fitting(r)
	if err != nil {
		return err
	}
	text, err := sheet.Fill(f.Format)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(w, text); err != nil {
		return fmt.Errorf("write the answer: %w", err)
	}
	return nil
}

// fitting is the sheet of an answer that the card holds.
func (f *FormFlags) fitting(r api.Recommendation) (sheet, error) {
	if r.Quota <= 0 {
		return sheet{}, fmt.Errorf("the answer is a quota of %d bytes, which is none", int64(r.Quota))
	}
	if r.BorrowedFor == "" { // a share of the lender's total would be another amount on this card
		f.Total = cmp.Or(f.Total, r.CardTotal)
	}
	if needs := max(r.Quota, r.Card); f.Total > 0 && needs > f.Total {
		return sheet{}, fmt.Errorf("the run needs %s, and the card has %s: it does not fit", cli.MiB(needs), cli.MiB(f.Total))
	}
	return f.Sheet(r)
}

// enforceable refuses to limit other people's jobs by a simulation that was not asked for.
func enforceable(r api.Recommendation, askedOrigin string) error {
	if r.Origin == proto.OriginSimulated && askedOrigin == "" {
		return fmt.Errorf("the fleet has only simulated numbers for %s, which limit jobs only with --origin simulated", r.Workload)
	}
	return nil
}

// summary is the answer in a line, for a comment.
func summary(r api.Recommendation) string {
	text := fmt.Sprintf("%s quota %s for %s (%s, %s, index %d)", r.QuotaKind, cli.MiB(r.Quota), runOf(r), r.Basis, r.Origin, r.AppliedIndex)
	if r.Extrapolated {
		text += " EXTRAPOLATED"
	}
	if r.BorrowedFor != "" {
		text += " BORROWED from " + r.GPU
	}
	return text
}

// fraction is the share of the card whose bytes, cut off as torch does, are at
// least the quota: the smallest such double, in digits that read back to it.
func (f *FormFlags) fraction(quota proto.Bytes) (string, error) {
	if f.Total == 0 {
		return "", errors.New("the card's total is not known from any run, and a fraction is of it: give --card-memory")
	}
	x := float64(quota) / float64(f.Total)
	for proto.Bytes(x*float64(f.Total)) < quota {
		x = math.Nextafter(x, 2)
	}
	if x >= 1 {
		return "", errors.New("the quota is the whole card, which is no limit: leave the fraction out")
	}
	return strconv.FormatFloat(x, 'f', -1, 64), nil
}

// wholeMiBUp never rounds down: a limit below the quota would fail.
func wholeMiBUp(b proto.Bytes) int64 { return int64(b.RoundUp(proto.MiB) / proto.MiB) }

// upTo is how many of n parts of a whole hold some bytes.
func upTo(bytes, whole proto.Bytes, n int) int64 {
	return int64((bytes*proto.Bytes(n) + whole - 1) / whole)
}

// quotaOf is a kind's quota with its article.
func quotaOf(kind proto.QuotaKind) string {
	if kind == proto.QuotaAllocator {
		return "an allocator quota"
	}
	return fmt.Sprintf("a %s quota", kind)
}
