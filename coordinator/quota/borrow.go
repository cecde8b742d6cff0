package quota

import (
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// A fleet knows only the settings that it has swept. Where it has no remedy for ESMFold, it
// borrows one from the built-in data.

// askBuiltIn is the change for a job that the fleet can only bound from afar.
func askBuiltIn() change {
	return change{name: "the built-in data, as the fleet has not swept this", apply: func(*Job) {}}
}

// borrowFor returns the adviser of the built-in data and the job as it must be put to it.
// It returns false if that data is not of the fleet's workload.
func (a remedyFinder) borrowFor(j Job, asked Asked) (remedyFinder, Job, bool) {
	if a.BuiltIn == nil || a.Carried || loadingOf(asked) == nil || asked.Origin == proto.OriginImported {
		return a, j, false
	}
	other, err := a.BuiltIn()
	other.Stop, other.forAlternative = a.Stop, true
	j.Origin = proto.OriginMeasured
	return remedyFinder{other}, j, err == nil
}

// isSameJob reports whether a built-in answer assumes the model and loading of the fleet's.
func isSameJob(fleet, builtIn Asked) bool {
	return *loadingOf(fleet) == *loadingOf(builtIn) && (fleet.Params["model"] == "" || fleet.Params["model"] == builtIn.Params["model"])
}

// markBorrowed returns the first remedy, with the flags that ask the built-in data for it.
func markBorrowed(remedies []Alternative, flags string) []Alternative {
	alt := remedies[0]
	if alt.Estimated = true; alt.Flags == "" {
		alt.Flags, alt.TimeRatio = flags, 0
	} else {
		alt.Change, alt.Flags = alt.Change+" (from the built-in data)", alt.Flags+" "+flags
	}
	return []Alternative{alt}
}

// listBuiltInFlags returns the flags that put a fleet's question to the built-in data.
func listBuiltInFlags(q Question) string {
	if q.Origin != "" && q.Origin != proto.OriginMeasured {
		return "--server none --origin measured"
	}
	return "--server none"
}

// borrowRemedy gives a fleet's answer a better remedy, if it has none that fits.
func (a remedyFinder) borrowRemedy(j Job, r *Recommendation) {
	flags := listBuiltInFlags(j.Question)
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
	loose := r.Basis == BasisNeighbour || r.Basis == BasisCoefficients
	if loose && !own.OverCard() && (r.OverCard() || own.total() <= r.total()/10*9) {
		r.Advice.Remedies = markBorrowed([]Alternative{newRemedy(j, []change{askBuiltIn()}, own)}, flags)
		return
	}
	closest := r.total()
	for _, alt := range r.Advice.Remedies {
		closest = min(closest, max(alt.Card, alt.AllocatorCap))
	}
	if remedies := other.findRemedies(j, own); len(remedies) > 0 && remedies[0].Card < closest {
		r.Advice.Remedies = markBorrowed(remedies, flags)
	}
}

// borrowLarger returns a remedy with which the built-in data goes well beyond the value
// that the fleet found, if there is one.
func (a remedyFinder) borrowLarger(q Question, asked Asked, limit proto.Bytes, found Largest) []Alternative {
	other, j, ok := a.borrowFor(Job{Question: q}, asked)
	if !ok {
		return nil
	}
	smallest := j.Question
	smallest.SeqLen, smallest.Batch = 1, 1
	own, err := other.Recommend(smallest)
	if err != nil || !isSameJob(asked, own.Asked) {
		return nil
	}
	single, combined := other.listRemedies(j, own.Asked)
	if found.LimitedBy == "domain" { // the sweeps ended before the limit did
		single = append([][]change{{askBuiltIn()}}, single...)
	}
	if remedies := chooseRemedy(append(single, combined...), found.leastGain(), other.tryChanges(j, limit, Recommendation{})); remedies != nil {
		return markBorrowed(remedies, listBuiltInFlags(q))
	}
	return nil
}
