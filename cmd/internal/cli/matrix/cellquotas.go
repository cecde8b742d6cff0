package matrix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// quotasWithin is how long a screen waits for the quotas of its cells.
	quotasWithin = 10 * time.Second
	// questionsAtOnce leaves a coordinator half of its slots for replays.
	questionsAtOnce = 2
	// mostVariantsTried bounds the questions for one cell.
	mostVariantsTried = 4
)

var errOtherVariant = errors.New("the fleet answers only for other parameters of the job")

// cellQuotas are the fleet's present answers for some cells. A screen shows these, and adds no margin of its own, so
// that it cannot disagree with quota recommend.
type cellQuotas struct {
	byCell map[proto.CellID]api.Recommendation
	// problem says why a cell has no answer. It is nil if all have one.
	problem error
}

// askQuotas asks for the quota of each of the cells. It gives up once the fleet fails or takes too long.
func askQuotas(ctx context.Context, client *api.Client, cells []proto.CellReport) cellQuotas {
	tooSlow := fmt.Errorf("they take over %s to get", cli.Roughly(quotasWithin))
	ctx, cancel := context.WithTimeoutCause(ctx, quotasWithin, tooSlow)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)

	answers := make([]api.Recommendation, len(cells))
	problems := make([]error, len(cells))
	var askers sync.WaitGroup
	for first := range questionsAtOnce {
		askers.Go(func() {
			for i := first; i < len(cells); i += questionsAtOnce {
				answers[i], problems[i] = askQuota(ctx, client, cells[i])
				if problems[i] != nil && !isAboutOneCell(problems[i]) {
					giveUp(problems[i])
					problems[i] = context.Cause(ctx)
				}
			}
		})
	}
	askers.Wait()

	quotas := cellQuotas{byCell: map[proto.CellID]api.Recommendation{}}
	for i, c := range cells {
		if problems[i] == nil {
			quotas.byCell[c.ID] = answers[i]
		} else if quotas.problem == nil {
			quotas.problem = problems[i]
		}
	}
	return quotas
}

func isAboutOneCell(err error) bool {
	return errors.Is(err, errOtherVariant) || cli.HasCode(err, answer.NotCovered, answer.OutsideDomain,
		answer.UnknownDriver, answer.NothingFits, answer.Ambiguous, answer.BadQuestion)
}

// askQuota asks for one cell. A question cannot rule out the parameters that it does not name, so it is repeated
// without those of any other variant that answers.
func askQuota(ctx context.Context, client *api.Client, c proto.CellReport) (api.Recommendation, error) {
	params := map[string]string{}
	maps.Copy(params, c.Workload.WithoutVersion().Params)
	for range mostVariantsTried {
		r, err := client.Quota(ctx, cli.WithEstimates(url.Values{
			"workload":   {c.Workload.Name},
			"param":      listPairs(params),
			"gpu":        {c.GPU},
			"driver":     {c.Driver},
			"seq_len":    {strconv.Itoa(c.SeqLen)},
			"batch":      {strconv.Itoa(c.Batch)},
			"chunk_size": {strconv.Itoa(c.ChunkSize)},
			"env":        listPairs(c.Env),
			"quota_kind": {string(c.QuotaKind)},
			"origin":     {string(c.Origin)},
		}))
		if err != nil {
			return r, err
		}
		if r.Total() == 0 {
			return r, errors.New("the fleet's answer has no amount")
		}
		difference := variant.Difference(c.Workload, proto.Workload{Name: r.Workload, Params: r.Params})
		if len(difference) == 0 {
			return r, nil
		}
		maps.Copy(params, difference)
	}
	return api.Recommendation{}, errOtherVariant
}

func listPairs(values map[string]string) (pairs []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, name+"="+values[name])
	}
	return pairs
}

// collectTrust returns the reasons of the cells' answers, in the order of the cells. It leaves out the remarks on how
// each was found, and that a cell is too large for its card, which its row says.
func (q cellQuotas) collectTrust(cells []proto.CellReport, explain bool) cli.Trust {
	trust := cli.Trust{Explain: explain}
	for _, c := range cells {
		if r, hasAnswer := q.byCell[c.ID]; hasAnswer {
			reasons := r.WarningList()
			trust.Add(reasons.Without(warning.Remark, warning.OverCard))
			trust.HasTrustedRows = trust.HasTrustedRows || reasons.Trusted()
		}
	}
	return trust
}
