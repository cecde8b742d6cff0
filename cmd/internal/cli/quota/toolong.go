package quota

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// describeTooLong names the inputs of a file that do not fit so much memory even alone;
// with 0 it is the memory of the question's card. It is empty if there are none.
func (a *app) describeTooLong(ctx context.Context, q *request, memory proto.Bytes, withRemedy bool) string {
	file := &q.inputs.Content
	if file.Total < 2 {
		return ""
	}
	values := q.encode(withRemedy)
	values.Del("seq_len")
	if values.Set("quota_kind", string(proto.QuotaDevice)); memory > 0 {
		values.Set("quota_bytes", fmt.Sprint(int64(memory)))
	}
	longest, err := quotaflags.Ask(ctx, a.App, q.reader, values, (*api.Client).MaxSeqLen)
	n := file.CountLonger(longest.Value)
	if err != nil || n == 0 {
		return ""
	}
	limit := "that fits"
	if longest.LimitedBy == "domain" {
		limit = "that is covered"
	}
	text := fmt.Sprintf("%d of %d inputs above length %d, the largest %s: %s", n, file.Total, longest.Value, limit, file.NameLonger(longest.Value))
	for _, remedy := range longest.At.Advice.Remedies {
		if left := file.CountLonger(remedy.Value); left < n {
			text += fmt.Sprintf("; with %s (%s) the limit for one input alone is about %d, which leaves out %d", remedy.Change, remedy.Flags, remedy.Value, left)
		}
	}
	return text
}

// addTooLong adds the inputs that are in the way to an error, and how to fold the others.
func (q *request) addTooLong(err error, tooLong string) error {
	if tooLong == "" {
		return err
	}
	return fmt.Errorf("%w\ntoo long: %s", err, strings.TrimSpace(tooLong+"\n"+q.suggestPlan()))
}

// suggestPlan returns the command that splits the request's file; empty without a file,
// and for a workload that cannot be planned.
func (q *request) suggestPlan() string {
	if q.inputs.Content.Total < 2 || q.Workload != "esmfold" {
		return ""
	}
	words := []string{"fleetctl", "plan", cli.Quoted(q.inputs.File)}
	if q.GPU != "" || q.CardMemory == "" {
		words = append(words, "--gpu", cli.Quoted(cmp.Or(q.GPU, "NAME")))
	}
	if q.CardMemory != "" {
		words = append(words, "--card-memory", cli.Quoted(q.CardMemory))
	}
	for _, param := range q.Params {
		if strings.HasPrefix(param, "stem=") || strings.HasPrefix(param, "recycles=") { // a plan takes no others
			words = append(words, "--param", cli.Quoted(param))
		}
	}
	return "to split the file into groups that fit: " + strings.Join(words, " ")
}

// explainRefusal is quotaflags.Explain, and names the inputs that are in the way.
func (a *app) explainRefusal(ctx context.Context, q *request, err error) error {
	memory := proto.Bytes(0)
	if all := cards.All(); q.GPU == "" && q.CardMemory == "" {
		memory = all[len(all)-1].Usable
	}
	if cli.HasCode(err, answer.NothingFits) { // its message has a remedy
		return q.addTooLong(quotaflags.Explain(a.App, err), a.describeTooLong(ctx, q, memory, false))
	}
	if cli.HasCode(err, answer.OutsideDomain) {
		if tooLong := a.describeTooLong(ctx, q, memory, true); tooLong != "" {
			return exitcode.Usagef("%s", strings.TrimSpace("too long: "+tooLong+"\n"+q.suggestPlan()))
		}
	}
	return quotaflags.Explain(a.App, err)
}
