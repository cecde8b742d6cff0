package largest

import (
	"sort"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/proto"
)

// Goal is the memory limit for an approximate search, which may stop a little below the largest input that fits.
type Goal struct {
	Quota proto.Bytes
	// Tensors is the most memory left for tensors, after safety margins and the CUDA context are taken from the limit.
	Tensors proto.Bytes
	// Least is the smallest length or batch size worth finding. The search may give up on smaller values.
	Least int
}

// AxisOf returns the dimension to search: the batch size if the question gives none, and otherwise the length.
func AxisOf(q answer.Question) evidence.Axis {
	if q.Batch == 0 {
		return evidence.Batch
	}
	return evidence.SeqLen
}

// Approach returns a length or batch size that fits and is close to the largest, in three or four simulations where
// Find needs fifteen. It starts at the largest size whose tensors alone fit, and works downwards. It falls back to Find
// unless the workload is answered from a built-in memory model.
func Approach(source evidence.Source, q answer.Question, goal Goal) (answer.Largest, error) {
	model, axis := source.Model(q), AxisOf(q)
	if model == nil {
		return Find(source, q, axis, goal.Quota)
	}
	line, err := evidence.NewLine(source, q, axis, goal.Quota)
	if err != nil {
		return answer.Largest{}, err
	}
	peak := func(n int) float64 { return float64(line.Tensors(n)) }
	var full evidence.Options
	if line.Settings().Expandable {
		// With expandable segments each memory limit needs its own simulation, so skip limits above the goal, and start the
		// search a little lower.
		full.Ceiling, goal.Tensors = goal.Quota, goal.Tensors/100*99
	}
	ask := func(n int) (answer.Recommendation, error) {
		if r, err := line.Recommend(n, evidence.Options{Ceiling: full.Ceiling, SkipOtherScripts: true}); err == nil && r.Quota > goal.Quota {
			return r, nil
		}
		return line.Recommend(n, full)
	}
	for n, room, tooLarge := answer.MaxBatch, float64(goal.Tensors), 0; ; {
		if n = sort.Search(n*199/200, func(i int) bool { return peak(i+1) > room }); n < goal.Least {
			return answer.Largest{}, answer.Refusef(answer.NothingFits, "nothing fits %s", goal.Quota)
		}
		room = peak(n)
		switch r, err := ask(n); {
		case err != nil:
			return answer.Largest{}, err
		case r.Quota > goal.Quota:
			room, tooLarge = max(peak(goal.Least), room*float64(goal.Quota)/float64(r.Quota)), n
		case model.Params["convert"] == "gpu" && q.ChunkSize == 0:
			// .half() on the GPU leaves free blocks, so tensor sizes predict the need badly.
			return narrow(answer.Largest{Value: n, At: r, Quota: goal.Quota}, tooLarge, ask), nil
		default:
			return answer.Largest{Value: n, At: r}, nil
		}
		if peak(n) <= room && n > goal.Least { // loading the model sets the peak, whatever the input size
			n = max(goal.Least+1, n*3/4)
		}
	}
}

// narrow bisects between a length or batch size that fits and one that does not, until they differ by at most 3 %.
func narrow(fits answer.Largest, tooLarge int, ask func(int) (answer.Recommendation, error)) answer.Largest {
	for tooLarge-fits.Value > max(1, fits.Value*3/100) {
		middle := (fits.Value + tooLarge) / 2
		if r, err := ask(middle); err == nil && r.Quota <= fits.Quota {
			fits.Value, fits.At = middle, r
		} else {
			tooLarge = middle
		}
	}
	return fits
}
