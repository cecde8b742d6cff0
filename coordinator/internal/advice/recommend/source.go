// Package recommend answers questions for quotas. It runs one pipeline:
//
//  1. Package parts lists what the answer must cover, and whose facts may answer for each part.
//  2. For each part, package boundary finds the boundary, and package raises turns it into a quota.
//  3. Each part gets a warning unless runs vouch for its size.
//  4. The answer has the largest amounts of its parts, and all their warnings.
//
// It reads no clock and no file. Start reading at Source.Recommend. Source.RecommendLoop is for many inputs in one
// process, Line serves searches, and Group gives the same answers to a fleet's fits and check runs. members.go holds
// an answer for many sizes against each of them.
package recommend

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/stream"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Source answers from one view of a registry. It is safe for concurrent use if its Library is.
type Source struct {
	*parts.Fleet
	models.Tools
	// At says how fresh the view is. Every answer includes it.
	At answer.Stamp
	// IsBuiltIn says that the view has the built-in data. That answers for any GPU and driver, with a warning.
	IsBuiltIn bool

	streams *stream.Cache
}

// Recommend returns the quota for one run of a job. Every error is a *answer.Refusal.
func (s *Source) Recommend(q answer.Question, o models.Options) (answer.Recommendation, error) {
	return s.tryLimits(q, func(q answer.Question) (answer.Recommendation, error) { return s.recommendOne(q, o) })
}

func (s *Source) recommendOne(q answer.Question, o models.Options) (answer.Recommendation, error) {
	oq, err := s.open(q)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return oq.recommend(facts.Size{SeqLen: q.SeqLen, Batch: q.Batch}, o, findSingle)
}

func findSingle(q *boundary.Query) (boundary.Finding, error) {
	return raises.Find(raises.Input{Query: q}, raises.OtherCard)
}

// RecommendLoop returns the quota for a process that loads its model once and then works through many inputs. It uses
// Job.Lengths and ignores SeqLen. Every error is a *answer.Refusal.
func (s *Source) RecommendLoop(asked answer.Job, o models.Options) (answer.Recommendation, error) {
	return s.tryLimits(asked.Question, func(q answer.Question) (answer.Recommendation, error) {
		job := asked
		job.Question = q
		return s.recommendLoop(job, o)
	})
}

func (s *Source) recommendLoop(asked answer.Job, o models.Options) (answer.Recommendation, error) {
	inputs, err := stream.ReadInputs(asked)
	if err != nil {
		return answer.Recommendation{}, err
	}
	asked.SeqLen = inputs.Lengths.Longest()
	oq, err := s.open(asked.Question)
	if err != nil {
		return answer.Recommendation{}, err
	}
	longest := facts.Size{SeqLen: asked.SeqLen, Batch: asked.Batch}
	findMany := func(q *boundary.Query) (boundary.Finding, error) { return stream.Find(q, inputs, s.streams) }
	if s.IsBuiltIn {
		return oq.recommend(longest, o, findMany)
	}
	f, err := oq.find(longest, o, findMany)
	if err != nil {
		return answer.Recommendation{}, err
	}
	lack := oq.findShortfall(f, lists.Map(inputs.ListSizes(asked.Batch), rowOf)...)
	if lack.neediest.Boundary > f.Quota && !inputs.Loop.EmptyCache {
		lack.addDoubts(warning.List{wording.UnexplainedInput(lack.neediest.SeqLen, lack.neediest.Batch)})
	}
	if lack.raise.Bytes > 0 {
		inputs.Raise = lack.raise
		f, err = oq.find(longest, o, findMany)
	}
	return lack.warn(f), err
}

// Knows reports whether there are results for a question's workload and settings, at any size.
func (s *Source) Knows(q answer.Question) bool {
	_, err := s.match(q)
	return err == nil
}

// FindOrigin returns the origin under which the fleet has results or cells of a workload. If none is wanted, it prefers
// the one that an answer would.
func (s *Source) FindOrigin(workload string, wanted proto.Origin) (_ proto.Origin, isKnown bool) {
	for _, origin := range parts.Origins() {
		isWanted := wanted == "" || wanted == origin
		if isWanted && len(s.Tables(origin, workload)) > 0 {
			return origin, true
		}
	}
	return "", false
}

// ExplainExcess says why a predicted cell is too large to test: it exceeds its card, or its matrix's quota.max. It
// returns "" if the cell can run.
func (s *Source) ExplainExcess(origin proto.Origin, id proto.CellID) string {
	cell, mostQuota := s.FindPredicted(origin, id)
	if cell == nil {
		return ""
	}
	table := s.TableOf(origin, cell.Group())
	need := cell.Predicted().Boundary.Boundary
	process := need
	if !cell.IsWholeProcess() {
		process += table.Summary.Outside.Most
	}
	if total := table.Summary.Card.Total(table.Group.GPU); total > 0 && process > total {
		return fmt.Sprintf("does not fit the card, which has %s", total)
	}
	if mostQuota > 0 && need > mostQuota {
		return fmt.Sprintf("needs more than quota.max, which is %s", mostQuota)
	}
	return ""
}
