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
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// mostVariants bounds the questions to the API for one table.
const mostVariants = 16

// variantsData is one run under other chunk sizes and environments.
type variantsData struct {
	asked
	Rows []variant // the smallest need first, those without an answer last
	More int
}

// variant is the run under one chunk size and environment.
type variant struct {
	Name, Refused string
	Own           bool
	Need          api.Recommendation
	Saves         proto.Bytes
	Verdict       trustVerdict
	query         url.Values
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
	for n, other := range others[:len(others)-d.More] {
		other.Kind = a.Subject.Kind
		row := variant{Name: variantName(other), Own: n == 0}
		row.query = asked{Subject: other, SeqLen: a.SeqLen, Batch: a.Batch}.point()
		row.Need, err = ask(s, r, row.query, (*api.Client).Quota)
		if row.Refused, err = refusal(err); err != nil {
			return nil, err
		}
		if n > 0 {
			row.Saves = s.findSaving(r, d.Rows[0], row)
		}
		d.Rows = append(d.Rows, row)
	}

	slices.SortStableFunc(d.Rows, func(a, b variant) int {
		return cmp.Or(trueFirst(a.Refused == "", b.Refused == ""), cmp.Compare(a.Reserve(), b.Reserve()))
	})
	addVerdicts(d.Rows)
	return d, nil
}

// findSaving returns how much less a variant needs than the run as it was asked, or 0 if that is not known. The fleet
// and the built-in measurements differ by more than the setting, so it subtracts only answers from one source.
func (s *site) findSaving(r *http.Request, own, other variant) proto.Bytes {
	if own.Refused != "" || other.Refused != "" {
		return 0
	}

	if own.Need.IsBuiltIn() != other.Need.IsBuiltIn() {
		fleets := &own
		if own.Need.IsBuiltIn() {
			fleets = &other
		}
		why := wording.StandInBuiltIn("it has swept only one of the two settings")
		builtIn, isFound := askBuiltIn(s, r, fleets.query, (*api.Client).Quota, why)
		if !isFound {
			return 0
		}
		fleets.Need = builtIn
	}
	return own.Reserve() - other.Reserve()
}

// addVerdicts gives each row its verdict. A cause that several rows share is spelled out for the first only.
func addVerdicts(rows []variant) {
	var previous trustVerdict
	for i, row := range rows {
		v := verdictOn(row.Need)
		rows[i].Verdict = v
		if v.Cause != "" && v.Cause == previous.Cause {
			rows[i].Verdict.Cause = "the same as above"
			if v.Next == previous.Next {
				rows[i].Verdict.Next = ""
			}
		}
		previous = v
	}
}
