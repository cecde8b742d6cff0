package remedy

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/proto"
)

// A fleet knows only the settings that it has measured. If none of those makes an ESMFold job fit, the functions in
// this file look for a suggestion in the measurements that are built into the binary.

// askBuiltIn returns the suggestion to use the built-in measurements, for a job that the fleet can size only roughly.
func askBuiltIn() change {
	return change{name: "the built-in data, as the fleet has not swept this", edit: func(*answer.Job) {}}
}

// isSameJob reports whether the fleet and the built-in data mean the same checkpoint, with the same loading code.
func isSameJob(fleet, builtIn answer.Asked) bool {
	return *esmfold.LoadingOf(fleet) == *esmfold.LoadingOf(builtIn) && (fleet.Params["model"] == "" || fleet.Params["model"] == builtIn.Params["model"])
}

// markBorrowed returns only the first suggestion, marked as an estimate from the built-in measurements, and adds the
// command-line flags that select those measurements.
func markBorrowed(remedies []answer.Alternative, flags string) []answer.Alternative {
	alt := remedies[0]
	if alt.Estimated = true; alt.Flags == "" {
		alt.Flags, alt.TimeRatio = flags, 0
	} else {
		alt.Change, alt.Flags = alt.Change+" (from the built-in data)", alt.Flags+" "+flags
	}
	return []answer.Alternative{alt}
}

// listBuiltInFlags returns the fleetctl flags that ask the built-in data instead of the fleet.
func listBuiltInFlags(q answer.Question) string {
	if q.Origin != "" && q.Origin != proto.OriginMeasured {
		return "--server none --origin measured"
	}
	return "--server none"
}

// borrowRemedy adds a memory-saving suggestion from the built-in data if the fleet knows none that makes the job fit.
func (a Finder) borrowRemedy(j answer.Job, r *answer.Recommendation) {
	flags := a.builtInFlags
	other, j, ok := a.borrowFor(j, r.Asked)
	if slow := j.Lengths != nil && !r.OverCard(); !ok || slow || r.Advice.HasFittingRemedy() {
		return
	}
	if j.CardMemory == 0 && r.CardTotal > 0 {
		j.CardMemory = r.CardTotal.RoundDown(proto.MiB)
		flags += fmt.Sprintf(" --card-memory %dMiB", j.CardMemory/proto.MiB)
	}
	own, err := other.recommendJob(j)
	if err != nil || !isSameJob(r.Asked, own.Asked) {
		return
	}
	loose := r.Basis == answer.BasisNeighbour || r.Basis == answer.BasisCoefficients
	if loose && !own.OverCard() && (r.OverCard() || own.Total() <= r.Total()/10*9) {
		r.Advice.Remedies = markBorrowed([]answer.Alternative{newRemedy(j, []change{askBuiltIn()}, own)}, flags)
		return
	}
	closest := r.Total()
	for _, alt := range r.Advice.Remedies {
		closest = min(closest, max(alt.Reserve, alt.AllocatorCap))
	}
	if remedies := other.findRemedies(j, own); len(remedies) > 0 && remedies[0].Reserve < closest {
		r.Advice.Remedies = markBorrowed(remedies, flags)
	}
}

// borrowFor returns a Finder that uses the built-in measurements, and the job adapted for that Finder. It returns false
// if the built-in measurements do not cover the workload.
func (a Finder) borrowFor(j answer.Job, asked answer.Asked) (Finder, answer.Job, bool) {
	if a.Fallback == nil || esmfold.LoadingOf(asked) == nil || asked.Origin == proto.OriginImported {
		return a, j, false
	}
	source, err := a.Fallback()
	j.Origin = proto.OriginMeasured
	return Finder{Source: source, options: a.options}, j, err == nil
}

// borrowLarger searches the built-in data for a change that allows a length or batch size over 10 % larger than the
// largest size that fits according to the measured runs. It returns nil if there is no such change.
func (a Finder) borrowLarger(q answer.Question, asked answer.Asked, limit proto.Bytes, found answer.Largest) []answer.Alternative {
	other, j, ok := a.borrowFor(answer.Job{Question: q}, asked)
	if !ok {
		return nil
	}
	smallest := j.Question
	smallest.SeqLen, smallest.Batch = 1, 1
	own, err := other.recommendJob(answer.Job{Question: smallest})
	if err != nil || !isSameJob(asked, own.Asked) {
		return nil
	}
	single, combined := other.listRemedies(j, own.Asked)
	if found.LimitedBy == "domain" { // the fleet has not measured inputs large enough to fill the GPU
		single = append([][]change{{askBuiltIn()}}, single...)
	}
	if remedies := chooseRemedy(append(single, combined...), leastGain(found), other.tryChanges(j, limit)); remedies != nil {
		return markBorrowed(remedies, a.builtInFlags)
	}
	return nil
}
