package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
)

// Quota asks for a quota; see apiserver.PointQuery for the parameters.
func (c *Client) Quota(ctx context.Context, question url.Values) (Recommendation, error) {
	return askForQuotas[Recommendation](ctx, c, "/v1/quota", question)
}

// Measure has the fleet measure what Quota would ask about. The reply lists the sweeps to wait for, and none if the
// size has been tested already. Asking again is harmless.
func (c *Client) Measure(ctx context.Context, question url.Values) (apitypes.SubmitReply, error) {
	return askOnce[apitypes.SubmitReply](ctx, c, "", "/v1/quota?"+question.Encode(), nil)
}

// StreamQuota asks for the quota of many inputs in one process, with lengths like
// "60..384" or "120,200,384"; see apiserver.streamQuery.
func (c *Client) StreamQuota(ctx context.Context, lengths string, question url.Values) (Recommendation, error) {
	return askForLengths[Recommendation](ctx, c, "stream", lengths, question)
}

// StreamReplicas is Replicas for jobs with many inputs; see apiserver.streamQuery.
func (c *Client) StreamReplicas(ctx context.Context, lengths string, question url.Values) (Replicas, error) {
	return askForLengths[Replicas](ctx, c, "replicas", lengths, question)
}

// askForLengths asks at a path below /v1/quota that ends with lengths.
func askForLengths[T trust.Document](
	ctx context.Context, c *Client, route, lengths string, question url.Values,
) (none T, _ error) {
	parsed, counts, err := answer.ParseCounts(lengths) // so that nothing but numbers goes into the path
	if err != nil {
		return none, NewProblem(http.StatusBadRequest, CodeBadRequest, "lengths: "+err.Error())
	}
	return askForQuotas[T](ctx, c, "/v1/quota/"+route+"/"+parsed.WithCounts(counts), question)
}

// MaxSeqLen asks for the largest length that fits a quota; see apiserver.lengthQuery.
func (c *Client) MaxSeqLen(ctx context.Context, question url.Values) (Largest, error) {
	return askForQuotas[Largest](ctx, c, "/v1/quota/max-seq-len", question)
}

// MaxBatch asks for the largest batch that fits a quota; see apiserver.batchQuery.
func (c *Client) MaxBatch(ctx context.Context, question url.Values) (Largest, error) {
	return askForQuotas[Largest](ctx, c, "/v1/quota/max-batch", question)
}

// Replicas asks how many runs one card holds at once; see apiserver.replicaQuery.
func (c *Client) Replicas(ctx context.Context, question url.Values) (Replicas, error) {
	return askForQuotas[Replicas](ctx, c, "/v1/quota/replicas", question)
}

// CompareQuotas asks for two quotas side by side; see apiserver.compareQuery.
func (c *Client) CompareQuotas(ctx context.Context, question url.Values) (QuotaComparison, error) {
	return askForQuotas[QuotaComparison](ctx, c, "/v1/quota/compare", question)
}

// Recommendation is a quota with its evidence.
type Recommendation = answer.Recommendation

// Questions asked backwards, and two answers side by side.
type (
	// Largest is the largest length or batch that a quota holds.
	Largest = answer.Largest
	// Replicas is how many runs a card holds at once.
	Replicas = answer.Replicas
	// QuotaComparison is two recommendations side by side.
	QuotaComparison = answer.SideBySide
)
