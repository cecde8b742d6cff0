package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// quotaMaxCommand is max-seq-len or max-batch.
func (a *app) quotaMaxCommand(axis string) *cobra.Command {
	var q request
	var limit string
	what := map[string]string{"seq-len": "length", "batch": "batch size"}[axis]
	c := &cobra.Command{Use: "max-" + axis, Short: "The largest " + what + " that fits a card or a quota", Args: cobra.NoArgs,
		Long: "Find the largest " + what + " that fits, margin included. Name the card with --gpu or\n" +
			"--card-memory; the default is this machine's. Known cards:\n\n" + prose.Wrap(cards.Names(), 84),
		Example: map[string]string{"seq-len": `  fleetctl quota max-seq-len --gpu "RTX 5090"`,
			"batch": "  fleetctl quota max-batch --card-memory 24GB --seq-len 256"}[axis],
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.findLargest(cmd.Context(), &q, limit, axis == "batch")
		}}
	q.addFlags(c, axis == "batch", axis != "batch")
	cli.AmountFlag(c, &limit, "quota", "a cap for PyTorch (or a quota of --kind), in place of a whole card")
	a.TrustFlags(c)
	return c
}

func (a *app) findLargest(ctx context.Context, q *request, quotaFlag string, ofBatch bool) error {
	switch {
	case quotaFlag != "" && q.CardMemory != "":
		return exitcode.Usagef("--quota and --card-memory exclude each other")
	case quotaFlag == "" && !q.UseLocalCard() && q.GPU == "" && q.CardMemory == "":
		return exitcode.Usagef(`name the card with --gpu "RTX 5090" or --card-memory 32GB, or name the quota with --quota`)
	case quotaFlag == "":
		q.Kind = cmp.Or(q.Kind, string(proto.QuotaDevice))
	}
	limit, err := cli.ParseAmountFlag("--quota", quotaFlag)
	if err := errors.Join(err, q.Check(ofBatch, !ofBatch)); err != nil {
		return err
	}
	q.setReader(!a.JSON)
	values, call, axis := q.encode(!a.JSON), (*api.Client).MaxSeqLen, "length"
	if card, _ := q.Card(); limit > 0 || card.Usable > 0 {
		values.Set("quota_bytes", fmt.Sprint(int64(cmp.Or(limit, card.Usable))))
	}
	if ofBatch {
		call, axis = (*api.Client).MaxBatch, "batch"
	}
	r, err := quotaflags.Ask(ctx, a.App, q.reader, values, call)
	answerOn := func(other cards.Card) string {
		if limit > 0 {
			return ""
		}
		values.Del("advice")
		values.Set("card_memory", fmt.Sprint(int64(other.Usable)))
		values.Set("quota_bytes", fmt.Sprint(int64(other.Usable)))
		if on, err := quotaflags.Ask(ctx, a.App, q.reader, values, call); err == nil && on.Value != r.Value {
			return fmt.Sprintf("the largest %s is %d", axis, on.Value)
		}
		return ""
	}
	if p, refused := errors.AsType[*api.Problem](err); refused && p.Code == string(answer.NothingFits) {
		card, _ := cards.Resolve(q.GPU, q.CardMemory) // the question was accepted
		if variants := card.CompareVariants(answerOn); variants != "" {
			p.AddWayOut(api.WayOut{Advice: variants})
		}
	}
	if err != nil {
		return quotaflags.Explain(a.App, err)
	}
	if a.JSON {
		return a.writeJSON(r, r.At.Warnings())
	}
	s := a.newScreen(q, r.At)
	s.variants = q.CardOfAnswer(r.At).CompareVariants(answerOn)
	if r.Next == nil {
		const form = "%d, the largest that can be answered; %s are left, so a larger one may fit"
		s.writeRow("largest "+axis, fmt.Sprintf(form, r.Value, r.Quota-r.At.Quota))
	} else {
		s.writeRow("largest "+axis, fmt.Sprint(r.Value))
	}
	where := "on " + s.r.DescribeCard() + "; assumes an empty GPU"
	if limit > 0 {
		where = fmt.Sprintf("within %s (%s quota)", cli.MiB(limit), r.At.QuotaKind)
	}
	s.writeField("job", jobspec.DescribeJob(r.At)+", "+where)
	var warnings []string
	if r.CoversUpTo != nil && *r.CoversUpTo+1 < r.Value {
		warnings = append(warnings, fmt.Sprintf("with chunks, some lengths from %d to %d may need more than this, "+
			"because of fragmentation, and a few longer ones may fit too: check each with quota recommend, or use "+
			"fleetctl plan", *r.CoversUpTo+1, r.Value-1))
	}
	s.writeTrust(warnings...)
	s.writeAmounts()
	if r.Next != nil && q.explain {
		next := fmt.Sprintf("length %d at batch %d", r.Next.SeqLen, r.Next.Batch)
		s.writeRow("too large", next+" needs "+cli.MiB(r.Next.Quota))
	}
	s.writeRemedies("for more", answer.Alternative.Describe)
	if ofBatch && !r.At.IsCommand() { // a command has its own loop
		s.loop = a.describeBatchLoop(ctx, q, r)
	}
	if !ofBatch && limit == 0 && r.At.Workload == "esmfold" && len(q.Env) == 0 && len(r.At.Advice.Remedies) > 0 && q.ChunkSize == 0 {
		s.writeField("", "fleetctl plan FILE combines such savings, and folds the longest proteins that fit")
	}
	return s.finish()
}
