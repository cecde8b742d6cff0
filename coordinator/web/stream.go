package web

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// streamData is the question for many inputs in one process.
type streamData struct {
	answered
	Lengths, Order string
	// Later is the address of this view with its answer, where it has none yet.
	Later string
}

func (s *site) stream(r *http.Request, client *api.Client) (any, error) {
	a, _, err := askedOf(r, client)
	if err != nil {
		return nil, err
	}
	form := r.URL.Query()
	d := streamData{answered: answered{asked: a}, Lengths: cmp.Or(form.Get("lengths"), fmt.Sprintf("1..%d", a.SeqLen)),
		Order: cmp.Or(form.Get("order"), string(quota.AnyOrder))}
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
		answer, err := client.StreamQuota(r.Context(), d.Lengths, q)
		d.Need = &answer
		if d.Refused, err = refusal(err); err != nil {
			return nil, err
		}
	}
	return d, nil
}
