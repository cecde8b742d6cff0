// Package quotaflags holds the flags of a question for a quota, for every command that
// asks one. It turns them into the API's parameters, and the API's refusals back into
// words about flags. It has no command of its own. Start reading at Question.
package quotaflags

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// Subject says what runs, and where.
type Subject struct {
	GPU, Driver string
	CardMemory  string
	Workload    string
	Env, Params []string
}

// Question is what every question for a quota has.
type Question struct {
	Subject
	SeqLen, Batch, ChunkSize int
	Kind, Origin             string
	Risk                     float64
	Margin, Torch            string
	Extrapolate              bool
	localCard                bool // the card is this machine's, not from flags
	cardReading              *cardReading
}

// Add adds the flags of the subject, and of length and batch where they are asked.
func (f *Question) Add(c *cobra.Command, length, batch bool) {
	fl := c.Flags()
	if length {
		fl.IntVar(&f.SeqLen, "seq-len", 0, "sequence length in residues (required)")
		c.MarkFlagRequired("seq-len")
	}
	if batch {
		fl.IntVar(&f.Batch, "batch", 1, "batch size")
	}
	fl.IntVar(&f.ChunkSize, "chunk-size", 0, "trunk chunk size, 0 for none")
	fl.StringVar(&f.GPU, "gpu", "", `GPU model, like "RTX 5090"`)
	fl.StringVar(&f.Driver, "driver", "", "driver version, or several between commas (default: all that the GPUs have)")
	fl.StringVar(&f.Workload, "workload", "esmfold", "workload")
	fl.StringArrayVar(&f.Params, "param", nil, "KEY=VALUE of the workload, like stem=float32, may be repeated")
	fl.StringVar(&f.Kind, "kind", "", "kind of quota: allocator, process or device (default allocator)")
	fl.StringVar(&f.Origin, "origin", "",
		"measured, simulated or imported (default: measured, or what fleetctl dev has)")
	fl.StringArrayVar(&f.Env, "env", nil, "KEY=VALUE of the job's environment, may be repeated")
	fl.StringVar(&f.Margin, "margin", "", "memory to add to the boundary, like 64MiB or 0 (default: 1 %, and more for an estimate)")
	fl.Float64Var(&f.Risk, "risk", 0.01, "accepted probability of running out of memory, for answers from a fitted curve")
}

// AddExtrapolate adds --extrapolate, which Explain may suggest.
func (f *Question) AddExtrapolate(c *cobra.Command) {
	c.Flags().BoolVar(&f.Extrapolate, "extrapolate", false,
		"take an estimate beyond the swept lengths and batch sizes, at an unknown risk")
}

// Check refuses what is wrong in itself, before anybody is asked.
func (f *Question) Check(length, batch bool) error {
	switch {
	case length && f.SeqLen < 1:
		return exitcode.Usagef("--seq-len is %d, and must be at least 1", f.SeqLen)
	case batch && f.Batch < 1:
		return exitcode.Usagef("--batch is %d, and must be at least 1", f.Batch)
	case f.ChunkSize < 0:
		return exitcode.Usagef("--chunk-size is %d, and must be at least 0", f.ChunkSize)
	case !(f.Risk >= 0.0001 && f.Risk <= 0.5):
		return exitcode.Usagef("--risk is %g, and must be a probability between 0.0001 and 0.5", f.Risk)
	}
	if _, err := proto.ParseQuotaKind(f.Kind); err != nil && f.Kind != "" {
		return exitcode.Usagef("--kind: %w", err)
	}
	if _, err := proto.ParseOrigin(f.Origin); err != nil && f.Origin != "" {
		return exitcode.Usagef("--origin: %w", err)
	}
	if _, err := f.Card(); err != nil {
		return err
	}
	if _, err := f.marginBytes(); err != nil {
		return err
	}
	if err := jobspec.CheckTorch(f.Torch); err != nil {
		return exitcode.Usagef("--torch: %w", err)
	}
	if slices.Equal(f.Env, []string{"none"}) { // as for formulas
		f.Env = nil
	}
	return errors.Join(exitcode.WrongInput(cli.ParsePairs("--env", f.Env, map[string]string{})), exitcode.WrongInput(cli.ParsePairs("--param", f.Params, map[string]string{})))
}

// marginBytes is the asked margin; -1 where none is asked.
func (f *Question) marginBytes() (proto.Bytes, error) {
	if f.Margin == "" {
		return -1, nil
	}
	b, err := proto.ParseBytes(f.Margin)
	if err != nil || b < 0 {
		return 0, exitcode.Usagef("--margin is %q, and must be bytes, or a number with MiB or GiB", f.Margin)
	}
	return b, nil
}

// Values is the question as the API takes it.
func (f *Question) Values() url.Values {
	q := url.Values{}
	for name, value := range map[string]string{"gpu": f.GPU, "driver": f.Driver, "workload": f.Workload, "card_memory": f.CardMemory, "origin": f.Origin, "torch": f.Torch,
		"quota_kind": cmp.Or(f.Kind, string(proto.QuotaAllocator)), "risk": strconv.FormatFloat(f.Risk, 'g', -1, 64)} {
		if value != "" {
			q.Set(name, value)
		}
	}
	for name, n := range map[string]int{"seq_len": f.SeqLen, "batch": f.Batch, "chunk_size": f.ChunkSize} {
		if n != 0 {
			q.Set(name, strconv.Itoa(n))
		}
	}
	if margin, err := f.marginBytes(); err == nil && margin >= 0 {
		q.Set("margin_bytes", strconv.FormatInt(int64(margin), 10))
	}
	if f.Extrapolate {
		q.Set("extrapolate", "true")
	}
	q["env"], q["param"] = slices.Clone(f.Env), slices.Clone(f.Params)
	return q
}

// Explain turns a refused question into the command's error: wrong
// questions and those that nothing answers exit with 2.
func Explain(a *cli.App, err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	}
	if cli.IsNobodyThere(err) && !a.NamesServer() {
		advice := "name yours with --server or OOMFLEET_SERVER, or start one with fleetctl dev"
		if !a.Production {
			advice += "; --server none answers from the built-in measurements"
		}
		return fmt.Errorf("no fleet answered: no coordinator answers at %s, the default address; %s", cli.Home, advice)
	}
	p, refused := errors.AsType[*api.Problem](err)
	if refused && slices.Contains([]int{http.StatusBadRequest, http.StatusNotFound, http.StatusUnprocessableEntity}, p.GetStatus()) {
		command := p.TakeCommand()

		// A refusal's reasons quote agents and matrices.
		text := cli.OneLine(p.Describe(api.WayOut.WithFlag))
		if command != "" {
			text += "\n" + cli.OneLine(answer.WayToMeasure(command).WithFlag())
		}
		return exitcode.Usagef("%s", text)
	}
	return a.Explain(err)
}

// RewordMeasuring replaces the command with which a refusal says to measure its question, if it has one. The fleet does
// not know the user's other flags, such as --server. An empty command drops the advice.
func RewordMeasuring(err error, command string) {
	p, isRefused := errors.AsType[*api.Problem](err)
	if isRefused && p.TakeCommand() != "" && command != "" {
		p.AddWayOut(answer.WayToMeasure(command))
	}
}
