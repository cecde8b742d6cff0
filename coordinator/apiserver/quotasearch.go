package apiserver

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// lengthQuery asks for the largest length.
type lengthQuery struct {
	SubjectQuery
	Quota int64 `query:"quota_bytes" minimum:"1"`
	Batch int   `query:"batch" minimum:"1" default:"1"`
}

// batchQuery asks for the largest batch.
type batchQuery struct {
	SubjectQuery
	Quota  int64 `query:"quota_bytes" minimum:"1"`
	SeqLen int   `query:"seq_len" required:"true" minimum:"1"`
}

// replicaQuery asks how many runs a card holds.
type replicaQuery struct {
	PointQuery
	Card int64 `query:"card_memory_bytes" minimum:"0" default:"0" doc:"exact; 0 takes the card that gpu or card_memory names, else the measured one"`
}

// compareQuery asks for two answers.
type compareQuery struct {
	PointQuery
	With []string `query:"with,explode" required:"true" doc:"FIELD=VALUE in which the second question differs: seq_len, batch, chunk_size, gpu, driver, workload, param=KEY=VALUE, env=KEY=VALUE (env= for none); may be repeated"`
}

func (d *adviser) registerSearches(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "max-seq-len", Method: http.MethodGet, Path: "/v1/quota/max-seq-len", Summary: "The largest length that fits a quota"},
		questionRoute(d, (*lengthQuery).question,
			func(a quota.Adviser, q answer.Question, in *lengthQuery) (api.Largest, error) {
				q.Batch = in.Batch
				return a.FindLargest(q, proto.Bytes(in.Quota))
			}))
	huma.Register(h, huma.Operation{OperationID: "max-batch", Method: http.MethodGet, Path: "/v1/quota/max-batch", Summary: "The largest batch that fits a quota"},
		questionRoute(d, (*batchQuery).question,
			func(a quota.Adviser, q answer.Question, in *batchQuery) (api.Largest, error) {
				q.SeqLen = in.SeqLen
				return a.FindLargest(q, proto.Bytes(in.Quota))
			}))
	huma.Register(h, huma.Operation{OperationID: "replicas", Method: http.MethodGet, Path: "/v1/quota/replicas", Summary: "How many runs one card holds at once"},
		questionRoute(d, (*replicaQuery).question,
			func(a quota.Adviser, q answer.Question, in *replicaQuery) (api.Replicas, error) {
				return a.ReplicasOn(q, proto.Bytes(in.Card))
			}))
	huma.Register(h, huma.Operation{OperationID: "compare-quotas", Method: http.MethodGet, Path: "/v1/quota/compare", Summary: "Two quotas side by side"},
		questionRoute(d, (*compareQuery).questions,
			func(a quota.Adviser, q [2]answer.Question, _ *compareQuery) (api.QuotaComparison, error) {
				return a.Compare(q[0], q[1])
			}))
}

// questions returns the two questions to compare.
func (in *compareQuery) questions() (both [2]answer.Question, err error) {
	if both[0], err = in.question(); err == nil {
		both[1], err = differing(both[0], in.With)
	}
	return both, err
}

// differing is a question with some fields changed; env and param replace the
// whole set.
func differing(q answer.Question, with []string) (answer.Question, error) {
	var env, params []string
	envGiven := false
	for _, text := range with {
		name, value, ok := strings.Cut(text, "=")
		numbers := map[string]*int{"seq_len": &q.SeqLen, "batch": &q.Batch, "chunk_size": &q.ChunkSize}
		words := map[string]*string{"gpu": &q.GPU, "driver": &q.Driver, "workload": &q.Workload, "origin": (*string)(&q.Origin)}
		switch {
		case ok && numbers[name] != nil:
			n, err := strconv.Atoi(value)
			if err != nil {
				return q, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest,
					fmt.Sprintf("with %s takes a whole number, not %q", name, value))
			}
			*numbers[name] = n
		case ok && words[name] != nil:
			*words[name] = value
		case ok && name == "env":
			if envGiven = true; value != "" {
				env = append(env, value)
			}
		case ok && name == "param":
			params = append(params, value)
		default:
			return q, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest,
				fmt.Sprintf("with takes FIELD=VALUE of seq_len, batch, chunk_size, gpu, driver, workload, "+
					"param or env, not %q", text))
		}
	}
	var err error
	if envGiven {
		if q.Env, err = parseEnv(env); err != nil {
			return q, err
		}
	}
	if len(params) > 0 {
		q.Params, err = pairs("with param", params)
	}
	return q, err
}
