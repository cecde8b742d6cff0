package foldplan

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Fleet is where to ask for measurements of the plan's card. The zero value is no fleet.
type Fleet struct {
	// Swept lists what the fleet has measured, as GET /v1/coefficients returns it.
	Swept []proto.Coefficients
	// Quota sends a query to GET /v1/quota.
	Quota func(url.Values) (answer.Recommendation, error)
}

// ask returns the answers, under each driver, that rest on runs or replays of this very batch.
func (f Fleet) ask(q answer.Question, card cards.Card) (answers []answer.Recommendation, err error) {
	asked := map[string]bool{}
	for _, c := range f.Swept {
		g := c.Group
		if c.Origin != proto.OriginMeasured || g.ChunkSize != q.ChunkSize || !isCard(g.GPU, card) || !needsSameMemory(g.Workload, q.Subject) {
			continue
		}
		query := url.Values{"workload": {q.Workload}, "gpu": {g.GPU}, "driver": {g.Driver}, "origin": {string(c.Origin)}, "env": {proto.EnvString(q.Env)},
			"seq_len": {strconv.Itoa(q.SeqLen)}, "batch": {strconv.Itoa(q.Batch)}, "chunk_size": {strconv.Itoa(q.ChunkSize)}}
		for name, value := range g.Workload.Params {
			query.Add("param", name+"="+value)
		}
		if slices.Sort(query["param"]); asked[query.Encode()] {
			continue
		}
		asked[query.Encode()] = true
		var refusal interface{ GetStatus() int }
		switch r, err := f.Quota(query); {
		case errors.As(err, &refusal) && (refusal.GetStatus() == 404 || refusal.GetStatus() == 422): // not covered
		case err != nil:
			return nil, err
		case !r.IsBuiltIn() && r.Basis != answer.BasisNeighbour && r.Basis != answer.BasisCoefficients:
			answers = append(answers, r)
		}
	}
	return answers, nil
}

func isCard(gpu string, card cards.Card) bool {
	known, ok := cards.Lookup(gpu)
	return gpu == card.Name || ok && known.Name == card.Name
}

// needsSameMemory reports whether a swept workload is the planned one, apart from its
// recycles and its kind of 16-bit numbers, which hardly change the memory.
func needsSameMemory(w proto.Workload, planned answer.Subject) bool {
	same := func(name string) bool { return cmp.Or(w.Params[name], planned.Params[name]) == planned.Params[name] }
	return w.Name == planned.Workload && same("model") && same("trunk") && w.Params["convert"] != "gpu" &&
		(w.Params["stem"] == "float32") == (planned.Params["stem"] == "float32")
}
