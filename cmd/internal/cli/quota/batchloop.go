package quota

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

const (
	// mostLoopTries bounds the search for a loop's batch size. Each try takes about a second.
	mostLoopTries = 4
	// largestLoopBatch is up to which batch size that holds, since a try replays each size of a shorter last batch.
	largestLoopBatch = 64
)

// loopAdvice is a sentence, and the command or the Python code that it ends with.
type loopAdvice struct{ text, code string }

// describeBatchLoop says how to run many batches in one process, which is what most people
// want the largest batch size for. It is empty if the data cannot tell.
func (a *app) describeBatchLoop(ctx context.Context, q *request, largest api.Largest) loopAdvice {
	flags := fmt.Sprintf("--seq-len 1..%d --batch %d --empty-cache", largest.At.SeqLen, largest.Value)
	askAgain := loopAdvice{"this may not fit; check with:", q.commandFor("fleetctl quota recommend", flags)}
	isSlowToTry := q.ChunkSize > 0 || largest.Value > largestLoopBatch
	if isSlowToTry {
		return askAgain
	}
	open := a.QuotaClient
	if largest.At.IsBuiltIn() {
		open = a.BuiltInClient
	}
	client, errOpen := open()
	lengths, errLengths := answer.ParseLengths(fmt.Sprintf("1..%d", largest.At.SeqLen))
	if errOpen != nil || errLengths != nil {
		return loopAdvice{}
	}
	inputs := quotaflags.Inputs{Lengths: lengths, Loop: answer.Loop{EmptyCache: true}}
	values := q.Values()
	values.Set("skip_no_retry", "true")
	_, stop := cli.ShowProgress(a.Err, "replaying a loop over batches")
	defer stop()
	for batch, tries := largest.Value, 0; batch > 0 && tries < mostLoopTries; tries++ {
		values.Set("batch", fmt.Sprint(batch))
		loop, err := inputs.Ask(client, ctx, values)
		if cli.HasCode(err, api.CodeNotForProduction) { // that command shows the estimate with its warning
			return askAgain
		}
		if err != nil || loop.AllocatorCap == 0 {
			return loopAdvice{}
		}
		if loop.Quota <= largest.Quota {
			text := fmt.Sprintf("for lengths up to %d, use batch %d and a cap of %s; after each batch:",
				largest.At.SeqLen, batch, cli.MiB(loop.AllocatorCap))
			return loopAdvice{text, "del output; torch.cuda.empty_cache()"}
		}
		// Twice the excess, because the weights do not shrink with the batch.
		batch -= 1 + int(2*int64(batch)*int64(loop.Quota-largest.Quota)/int64(loop.Quota))
	}
	return askAgain
}
