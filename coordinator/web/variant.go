package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// mostVariants bounds the questions to the API for one table.
const mostVariants = 16

// variantsData is one run under other chunk sizes and environments.
type variantsData struct {
	asked
	Rows    []variant // the smallest need first, those without an answer last
	More    int
	BuiltIn bool
}

// variant is the run under one chunk size and environment.
type variant struct {
	Name, Refused string
	Own           bool
	Need          api.Recommendation
	Saves         proto.Bytes
}

// Reserve returns the amount that the start page shows: the reserve, or the quota where
// that is not known.
func (v variant) Reserve() proto.Bytes { return cmp.Or(v.Need.Reserve, v.Need.Quota) }

// variantsOf is the subject itself, then the same with expandable segments, which
// replay answers without a sweep, then all that differ from it by settings alone.
func variantsOf(own subject, all []subject) []subject {
	out := []subject{own}
	if !own.Query.Has("env") {
		expandable := own
		expandable.Query = maps.Clone(own.Query)
		expandable.Query.Set("env", allocator.EnvConf+"=expandable_segments:True")
		out = append(out, expandable)
	}
	for _, s := range all {
		if s.sameBut(own, "chunk_size", "env") && !slices.ContainsFunc(out, func(o subject) bool { return o.sameBut(s) }) {
			out = append(out, s)
		}
	}
	return out
}

func variantName(s subject) string {
	parts := s.Query["env"]
	if chunk := s.Query.Get("chunk_size"); chunk != "" {
		parts = append([]string{"chunk " + chunk}, parts...)
	}
	return cmp.Or(strings.Join(parts, ", "), defaultSettings)
}

func (s *site) variants(r *http.Request, client *api.Client) (any, error) {
	a, all, err := askedOf(r, client)
	d := variantsData{asked: a}
	if err != nil || len(all) == 0 {
		return d, err
	}
	if a.Mistake() != "" {
		return nil, fmt.Errorf("%w. %s", errMistyped, a.Mistake())
	}
	others := variantsOf(a.Subject, all)
	d.More = max(0, len(others)-mostVariants)
	ask := func(c *api.Client, q url.Values) (api.Recommendation, error) { return c.Quota(r.Context(), q) }
	first, _ := askWithFallback(s, client, a.point(), ask) // its row reports an error
	d.BuiltIn = first.IsBuiltIn()
	var own proto.Bytes
	var refused []variant
	for n, other := range others[:len(others)-d.More] {
		other.Kind = a.Subject.Kind
		q := asked{Subject: other, SeqLen: a.SeqLen, Batch: a.Batch}.point()
		row := variant{Name: variantName(other), Own: n == 0}
		if d.BuiltIn {
			row.Need, err = askBuiltIn(s, q, ask)
		} else {
			row.Need, err = askWithFallback(s, client, q, ask)
		}
		if row.Refused, err = refusal(err); err != nil {
			return nil, err
		}
		switch {
		case row.Refused != "":
			refused = append(refused, row)
			continue
		case row.Own:
			own = row.Reserve()
		case row.Need.IsBuiltIn() && !d.BuiltIn: // subtract only answers from the same source
			if builtIn, err := askBuiltIn(s, a.point(), ask); err == nil {
				row.Saves = builtIn.Reserve - row.Reserve()
			}
		case own > 0:
			row.Saves = own - row.Reserve()
		}
		d.Rows = append(d.Rows, row)
	}
	slices.SortStableFunc(d.Rows, func(a, b variant) int { return cmp.Compare(a.Reserve(), b.Reserve()) })
	d.Rows = append(d.Rows, refused...)
	return d, nil
}
