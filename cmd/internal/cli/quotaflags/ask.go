package quotaflags

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Call is a question to the API, like (*api.Client).Quota.
type Call[T any] func(*api.Client, context.Context, url.Values) (T, error)

// Reader is whom an answer is for.
type Reader int

const (
	// Program gets only what the flags' policy takes, and the built-in measurements only with --server none.
	Program Reader = iota
	// Person gets estimates too. The built-in measurements are one if nobody has named a fleet, and none runs on this
	// machine or that one has not swept the job.
	Person
)

// Ask asks the fleet, or the built-in measurements. Pass the error to Explain.
func Ask[T any](ctx context.Context, a *cli.App, reader Reader, q url.Values, call Call[T]) (found T, _ error) {
	if reader == Person {
		q = cli.WithEstimates(q)
	}
	isStandIn := reader == Person && !a.NamesServer() && a.HasNoFleet(ctx)
	open := a.QuotaClient
	if isStandIn {
		open = a.BuiltInClient
	}
	client, err := open()
	if err != nil {
		return found, err
	}
	_, stop := cli.ShowProgress(a.Err, "replaying the job's allocations")
	found, err = call(client, ctx, q)
	stop()
	switch {
	case isStandIn && err == nil:
		return answer.InPlaceOfFleet(found, wording.NoFleet()), nil
	case isStandIn, a.ChoosesBuiltIn(), a.Production, q.Has("origin"):
		return found, err
	}
	p, isRefused := errors.AsType[*api.Problem](err)
	if !isRefused || !cli.HasCode(p, answer.NotCovered, answer.OutsideDomain, answer.UnknownDriver) {
		return found, err
	}
	other, hasOther := askBuiltIn(ctx, a, q, call)
	if !hasOther {
		return found, err
	}
	if reader == Person && !a.NamesServer() && !asksForFleetDrivers(q, p) {
		workload := cmp.Or(q.Get("workload"), workloads.ESMFold)
		fmt.Fprintln(a.Err, cli.OneLine(describeFallback(workload, listJobs(ctx, client))))
		command := p.TakeCommand()
		if r, isQuota := any(&other).(*api.Recommendation); isQuota && command != "" {
			r.Advice.Measure = &answer.Measuring{Command: command}
		}
		return answer.InPlaceOfFleet(other, wording.StandInBuiltIn(p.Describe(api.WayOut.WithFlag))), nil
	}
	advice := "--server none answers from the built-in measurements"
	if q.Get("driver") != "" {
		advice += ", without what your drivers add"
	}
	p.AddWayOut(api.WayOut{Advice: advice})
	return found, err
}

func askBuiltIn[T any](ctx context.Context, a *cli.App, q url.Values, call Call[T]) (found T, isFound bool) {
	client, err := a.BuiltInClient()
	if err == nil {
		found, err = call(client, ctx, q)
	}
	return found, err == nil
}

// listJobs returns the workloads for which a fleet has formulas, or is going to. It is empty if the fleet does not say.
func listJobs(ctx context.Context, client *api.Client) []string {
	formulas, lacking, err := client.AllCoefficients(ctx, url.Values{"compact": {"true"}})
	if err != nil {
		return nil
	}
	var names []string
	for _, c := range formulas {
		names = lists.AddNew(names, c.Group.Workload.Name)
	}
	for _, missing := range lacking {
		names = lists.AddNew(names, missing.Group.Workload.Name)
	}
	slices.Sort(names)
	return names
}

// describeFallback says that the built-in measurements answer in place of a fleet that has some jobs. It names the
// workload first, since that is ESMFold for whoever forgets --workload.
func describeFallback(workload string, jobs []string) string {
	const mostJobs = 8
	title := cmp.Or(map[string]string{workloads.ESMFold: "ESMFold"}[workload], workload)
	text := "This answer is about " + title + ". The fleet on this machine has not swept this, so the built-in " +
		"measurements answer, without what your drivers add."
	others := lists.Keep(jobs, func(job string) bool { return job != workload })
	if len(others) > 0 {
		text += " The fleet has " + lists.JoinFirst(others, mostJobs) + "; name your job with --workload."
	}
	return text
}

// asksForFleetDrivers reports whether a refused question is about drivers of the fleet,
// which may need more than the built-in one. One driver together with a GPU may instead be
// this machine's card, of which the fleet knows nothing.
func asksForFleetDrivers(q url.Values, refusal *api.Problem) bool {
	driver := q.Get("driver")
	if driver == answer.AllDrivers || strings.Contains(driver, ",") {
		return true
	}
	return driver != "" && (q.Get("gpu") == "" || refusal.Code != string(answer.NotCovered))
}

// UseLocalCard names this machine's first visible GPU and its driver, unless the question
// names a card. It reports whether it did. A question that names this machine's model gets
// this card's memory, which depends on ECC and, for some models, on the variant.
func (f *Question) UseLocalCard() bool {
	if f.CardMemory != "" {
		return false
	}
	local := f.readLocalCard()
	return local.GPU != "" && f.useCard(local.GPU, local.Driver, local.Total)
}

func (f *Question) useCard(name, driver string, total proto.Bytes) bool {
	unnamed := f.GPU == ""
	if unnamed {
		f.GPU, f.Driver = name, cmp.Or(f.Driver, driver)
	} else if !cards.SameGPU(f.GPU, name) {
		return false
	}
	f.localCard = true
	listed, _ := cards.Lookup(f.GPU)
	if local := cards.WithTotal(name, total); local.Usable != listed.Usable {
		f.CardMemory = fmt.Sprint(int64(local.Usable))
	}
	return unnamed
}

// Card returns the card that --card-memory describes; the zero Card without the flag.
func (f *Question) Card() (cards.Card, error) {
	if f.CardMemory == "" {
		return cards.Card{}, nil
	}
	card, err := cards.Resolve(f.GPU, f.CardMemory)
	if err != nil {
		return card, exitcode.Usagef("--card-memory %w", err)
	}
	return card, nil
}

// CardOfAnswer returns the card that the flags name, if the answer counts on its memory. It returns
// the zero Card if the memory was read from this machine's card, or if a fleet knows its own.
func (f *Question) CardOfAnswer(r api.Recommendation) cards.Card {
	given, _ := cards.Resolve(f.GPU, f.CardMemory)
	if f.localCard || r.CardTotal < given.Usable || f.CardMemory == "" && r.CardTotal != given.Usable {
		return cards.Card{}
	}
	return given
}

// WarnOfMemory returns a warning if the answer counts on more or less memory than the card may
// have.
func (f *Question) WarnOfMemory(r api.Recommendation) string {
	card := f.CardOfAnswer(r)
	if card.Usable == 0 {
		return ""
	}
	return cmp.Or(card.CompareFit(r.Reserve), cards.WarnOfMemory(f.GPU, f.CardMemory))
}

// AddCardMemory adds --card-memory.
func (f *Question) AddCardMemory(c *cobra.Command) {
	c.Flags().StringVar(&f.CardMemory, "card-memory", "", "the card's memory, if --gpu does not say it: 32GB is a card sold as 32 GB; GiB and MiB are exact, unless they are nvidia-smi's total")
}
