package quota

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) quotaReplicasCommand() *cobra.Command {
	var q request
	c := &cobra.Command{Use: "replicas", Short: "How many copies of a job one card holds at once", Args: cobra.NoArgs,
		Long: `Count how many copies of a job one card holds at once. Each is a process with its own
CUDA context, and must run under the cap. For workers that handle many inputs each,
give a range or a file: they need more than one input does.`,
		Example: "  fleetctl quota replicas --gpu \"RTX 5090\" --seq-len 40..400 --empty-cache",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.countReplicas(cmd.Context(), &q) }}
	q.addFlags(c, false, true)
	q.AddExtrapolate(c)
	q.inputs.Add(c)
	a.TrustFlags(c)
	return c
}

func (a *app) countReplicas(ctx context.Context, q *request) error {
	if err := a.prepare(ctx, q, true); err != nil {
		return err
	}
	q.setReader(!a.JSON)
	call := func(c *api.Client, ctx context.Context, values url.Values) (api.Replicas, error) {
		if q.inputs.Lengths != nil {
			lengths, values := q.inputs.Encode(values)
			return c.StreamReplicas(ctx, lengths, values)
		}
		return c.Replicas(ctx, values)
	}
	r, err := quotaflags.Ask(ctx, a.App, q.reader, q.encode(!a.JSON), call)
	if err != nil {
		return a.explainRefusal(ctx, q, err)
	}
	if a.JSON {
		return a.writeJSON(r, r.At.Warnings())
	}
	s := a.newScreen(q, r.At)
	s.variants = q.CardOfAnswer(r.At).CompareVariants(func(other cards.Card) string {
		if n := int((other.Usable - r.Taken) / r.At.Reserve); n != r.Replicas {
			return fmt.Sprintf("there is room for %d", n)
		}
		return ""
	})
	s.writeRow("replicas", fmt.Sprint(r.Replicas))
	card := fmt.Sprintf("%s; %d MiB are left over", s.r.DescribeCard(), r.Left/proto.MiB)
	if r.Taken > 0 {
		card += fmt.Sprintf(", and %d MiB of the GPU were in use before any job started", r.Taken/proto.MiB)
	}
	s.writeField("on", card)
	s.writeField("each", jobspec.DescribeJob(r.At))
	s.writeTrust()
	s.writeAmounts()
	s.writeRemedies("to save", func(remedy answer.Alternative) string {
		if more := int((r.Card - r.Taken) / max(1, remedy.Reserve)); remedy.Reserve > 0 && more > r.Replicas {
			return fmt.Sprintf("%d replicas of %s", more, remedy.Describe())
		}
		return describeSaving(remedy)
	})
	return s.finish()
}
