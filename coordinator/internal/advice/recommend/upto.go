package recommend

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// A largest size stands for the smaller ones too. Its members are those within the fleet's sweep.

// findSwept returns the first and the last size of the line that lies between runs, or has a cap formula. The built-in
// data and imports have none.
func (l *Line) findSwept() proto.Range {
	swept := proto.Range{NoSize, 0}
	finder := l.asked.main
	if l.KnowsTensors() || finder.Origin == proto.OriginImported {
		return swept
	}
	domains := append(formulaset.Sizes{}, finder.Models.Vouched().Between...)
	for _, fit := range finder.Fits() {
		domains = append(domains, fit.Set.Sizes()...)
	}
	for _, d := range domains {
		if along, crosses := l.cross(d); crosses {
			swept = proto.Range{min(swept[0], along[0]), max(swept[1], along[1])}
		}
	}
	return swept
}

// FirstSwept returns the smallest size that a result stands for, or NoSize.
func (l *Line) FirstSwept() int { return l.swept[0] }

// membersBelow returns the swept sizes that are smaller than n.
func (l *Line) membersBelow(n int) row { return row{l.swept[0], min(l.swept[1], n-1), l.sizeAt} }

// FindMisfit returns the smallest swept size below n that is not known to fit a quota, or NoSize. The warnings say if
// some sizes could not be checked.
func (l *Line) FindMisfit(n int, quota proto.Bytes) (misfit int, doubts warning.List) {
	misfit = NoSize
	fits := func(f boundary.Finding) bool { return f.Quota <= quota }
	visit := func(size facts.Size, f boundary.Finding, err error) bool {
		if answer.IsRefusal(err, answer.NothingFits) || (err == nil && !fits(f)) {
			misfit = l.valueOf(size)
		}
		return misfit == NoSize
	}

	members := survey{asked: l.asked, isSettled: fits, visit: visit}
	if largest, err := l.asked.find(l.sizeAt(n), models.Options{}, findSingle); err == nil {
		members.steps = largest.DescribeSteps()
	}
	members.walk(l.membersBelow(n))
	return misfit, members.listDoubts()
}

// RecommendUpTo returns an answer that holds for size n and for each swept size below it. All of them must fit the
// quota, which the answer does not exceed.
func (l *Line) RecommendUpTo(n int, quota proto.Bytes) (answer.Recommendation, error) {
	f, err := l.asked.find(l.sizeAt(n), models.Options{}, findSingle)
	if err != nil {
		return answer.Recommendation{}, err
	}
	lack := l.asked.findShortfall(f, l.membersBelow(n))
	// A formula that took a member's place may exceed the quota, although the member is known to fit.
	lack.raise.Bytes = min(lack.raise.Bytes, (quota - f.Quota).RoundDown(proto.DefaultStep))
	if lack.raise.Bytes > 0 {
		f, err = l.asked.find(l.sizeAt(n), models.Options{}, func(q *boundary.Query) (boundary.Finding, error) {
			single, err := findSingle(q)
			return single.WithMargin(lack.raise), err
		})
	}
	return lack.warn(f), err
}
