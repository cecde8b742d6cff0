package toyfleet

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// answers returns the quotas of both lengths under a driver, and the formulas in force, as text.
func (r *Rig) answers(driver string) (text string) {
	r.T.Helper()
	view := r.Replica.View()
	adviser := quota.Adviser{View: view, Now: r.Now, Agents: r.known}
	for _, length := range []int{64, 65} {
		q := answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: driver}, SeqLen: length, Batch: 1,
			Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
		a, err := adviser.Recommend(q)
		r.Must(err)
		replicas, err := adviser.ReplicasOn(q, 0)
		r.Must(err)
		text += fmt.Sprintf("L%d: cap %s, reserve %s, card %s, taken %s\n",
			length, a.AllocatorCap.InMiB(), a.Reserve.InMiB(), a.CardTotal.InMiB(), replicas.Taken.InMiB())
	}
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		for _, c := range view.Coefficients[key].Models {
			text += fmt.Sprintln(c.Group.Driver, c.Group.Torch, c.Target, c.Domain, c.Terms)
		}
	}
	return text
}

// FullAdviser answers as the API does.
func (r *Rig) FullAdviser() quota.Adviser {
	programs := r.Leader.Programs()
	return quota.Adviser{View: r.Replica.View(), Now: r.Now, Agents: r.known, Library: quota.Library{
		Family: func(d proto.Digest) (*allocator.Family, error) { return programs.Family(r.T.Context(), r.Memory, d) },
		Recording: func(d proto.Digest) (*allocator.Program, error) {
			return programs.Recording(r.T.Context(), r.Memory, d)
		}}}
}

func QuestionAbout(length int) answer.Question {
	return answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: "all"}, SeqLen: length, Batch: 1,
		Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
}

func (r *Rig) QuotaOf(length int) answer.Recommendation {
	r.T.Helper()
	a, err := r.FullAdviser().Recommend(QuestionAbout(length))
	r.Must(err)
	return a
}

// Answers is what the fleet says at one moment.
type Answers struct {
	quota.Adviser
	Book revision.Book
}

func (a Answers) Quota(driver string, size facts.Size) (answer.Recommendation, error) {
	return a.Recommend(answer.Question{
		Subject: answer.Subject{Workload: Workload, Driver: driver},
		SeqLen:  size.SeqLen,
		Batch:   size.Batch,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	})
}

// Query returns that for one driver's own formula, or for all drivers.
func (a Answers) Query(driver string) (q revision.Query) {
	q.Groups = lists.Keep(a.View.GroupKeys(), func(key registry.GroupKey) bool {
		return driver == answer.AllDrivers || a.View.Revisions(key)[0].Models[0].Group.Driver == driver
	})
	if driver == answer.AllDrivers {
		q.Drivers = a.ListDrivers([]string{driver}, proto.OriginSimulated, sim.GPU)
		q.All = true
	}
	return q
}

func (a Answers) Caps(driver string) formulaset.Set {
	q := a.Query(driver)
	if len(q.Groups) == 0 {
		return nil
	}
	return a.Book.Read(q).Set.Target(proto.TargetCap)
}

func PieceAt(caps formulaset.Set, size facts.Size) (proto.Coefficients, bool) {
	for _, c := range caps {
		if c.Domain.Contains(size.SeqLen, size.Batch) {
			return c, true
		}
	}
	return proto.Coefficients{}, false
}

// ToyAnswers returns what a fleet with the toy job says now.
func (r *Rig) ToyAnswers() Answers {
	return Answers{r.FullAdviser(), revision.Open(r.Replica.View(), nil)}
}

// servedCaps returns the pieces of the cap formula that the API gives for the job's name, under the first GPU's driver.
func (r *Rig) servedCaps() (caps []proto.Coefficients) {
	book := revision.Open(r.Replica.View(), nil)
	for _, groups := range book.Jobs(book.View.GroupKeys(), true) {
		query := revision.Query{Groups: groups, Drivers: []string{r.GPUs[0].Driver}}
		caps = append(caps, book.Read(query).Set.Target(proto.TargetCap)...)
	}
	return caps
}

// FindAnswerBelowRun holds the quotas and the formula against every recording of the scripts that the GPUs have now.
func (r *Rig) FindAnswerBelowRun() error {
	adviser := r.FullAdviser()
	peaks := map[int]proto.Bytes{}
	for _, g := range r.GPUs {
		for _, run := range g.Job.recordings {
			peaks[run.cell.SeqLen] = max(peaks[run.cell.SeqLen], run.peak)
		}
	}
	caps := r.servedCaps()
	for length, peak := range peaks {
		a, err := adviser.Recommend(QuestionAbout(length))
		if err != nil || a.AllocatorCap < peak {
			return fmt.Errorf("a run of length %d took %s, and its cap is %s (%v)",
				length, peak.InMiB(), a.AllocatorCap.InMiB(), err)
		}
		for _, c := range caps {
			if c.Domain.Contains(length, 1) && c.Bytes(length, 1) < peak {
				return fmt.Errorf("a run of length %d took %s, and the formula gives %s",
					length, peak.InMiB(), c.Bytes(length, 1).InMiB())
			}
		}
	}
	return nil
}
