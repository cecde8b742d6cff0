package web

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// streamData is the question for many inputs in one process.
type streamData struct {
	answered
	Lengths, Order string
	quota.LoopStyle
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
	d := streamData{answered: answered{asked: a}, Lengths: cmp.Or(form.Get("lengths"), fmt.Sprintf("1..%d", a.SeqLen)),
		Order:     cmp.Or(form.Get("order"), string(quota.AnyOrder)),
		LoopStyle: quota.LoopStyle{MaxTokens: number(form.Get("max_tokens_per_batch"), 0), KeepResults: number(form.Get("keep_results"), 0), EmptyCache: form.Get("empty_cache") == "true"}}
	switch {
	case a.Subject.Query == nil:
		d.Refused = nothingKnown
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
		answer, err := askWithFallback(s, client, q, func(c *api.Client, q url.Values) (api.Recommendation, error) {
			return c.StreamQuota(r.Context(), d.Lengths, q)
		})
		d.Need = &answer
		if d.Refused, err = refusal(err); err != nil {
			return nil, err
		}
	}
	return d, nil
}
