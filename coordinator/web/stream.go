package web

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// streamData is the question for many inputs in one process.
type streamData struct {
	answered
	Lengths, Order string
	answer.LoopStyle
	TypedTokens, TypedKept typed
	// Later is the address of this view with its answer, where it has none yet.
	Later string
}

func (s *site) stream(r *http.Request, client *api.Client) (any, error) {
	a, _, err := askedOf(r, client)
	if err != nil {
		return nil, err
	}
	form := r.URL.Query()
	if form.Get("card") == "" {
		a.Card = "" // the fleet's own
	}
	d := streamData{answered: answered{asked: a}, Lengths: fmt.Sprintf("1..%d", a.SeqLen),
		Order: cmp.Or(form.Get("order"), string(answer.AnyOrder))}
	if form.Has("lengths") {
		d.Lengths = strings.TrimSpace(form.Get("lengths"))
	}
	anyCount := proto.Range{0, math.MaxInt32}
	d.MaxTokens, d.TypedTokens = numberField{"max_tokens_per_batch", "Tokens per batch", anyCount}.read(form, 0)
	d.KeepResults, d.TypedKept = numberField{"keep_results", "The number of results", anyCount}.read(form, 0)
	d.EmptyCache = form.Get("empty_cache") == "true"
	switch mistake := cmp.Or(a.Mistake(), a.cardMistake(), d.TypedTokens.Mistake, d.TypedKept.Mistake); {
	case a.Subject.Query == nil:
		d.Refused = nothingKnown
	case mistake != "":
		d.Refused = mistake
	case d.Lengths == "":
		d.Refused = "Type the lengths of the inputs."
	case !form.Has("answer"): // the replays take seconds, so the form comes first
		form.Set("answer", "")
		d.Later = "/stream?" + form.Encode()
	default:
		q := a.point()
		q.Del("seq_len")
		q.Set("order", d.Order)
		q.Set("max_tokens_per_batch", fmt.Sprint(d.MaxTokens))
		q.Set("keep_results", fmt.Sprint(d.KeepResults))
		q.Set("empty_cache", fmt.Sprint(d.EmptyCache))
		q.Set("advice", "true")
		if d.Card != "" {
			q.Set("card_memory", d.Card)
		}
		result, err := ask(s, r, q, func(c *api.Client, ctx context.Context, q url.Values) (api.Recommendation, error) {
			return c.StreamQuota(ctx, d.Lengths, q)
		})
		d.Need = &result
		if d.Refused, err = refusal(err); err != nil {
			return nil, err
		}
	}
	return d, nil
}
