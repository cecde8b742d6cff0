package parts

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Answered is a part with its answer, and the results that gave it.
type Answered[A any] struct {
	Part
	From   Key
	Answer A
}

// Asker answers for a part from some results. isExact is false for a rough estimate. The error is a *answer.Refusal.
type Asker[A any] func(part Part, from Key) (a A, isExact bool, err error)

// Ask answers for each part. It takes the first exact answer, or else the first estimate. It fails if a part has
// neither, or if the job does not fit under one, since no other results can stand in for a run that filled the card.
func Ask[A any](parts []Part, ask Asker[A]) ([]Answered[A], error) {
	answers := make([]Answered[A], len(parts))
	for i, part := range parts {
		var err error
		answers[i], err = askPart(part, ask)
		if err != nil {
			return nil, err
		}
	}
	return answers, nil
}

func askPart[A any](part Part, ask Asker[A]) (Answered[A], error) {
	var estimate *Answered[A]
	var refusal error
	for _, key := range part.From {
		// However exact, the results of another version or torch are those of another program.
		if estimate != nil && !(part.hasTorchOf(key) && isSameVersion(key, estimate.From)) {
			continue
		}
		a, isExact, err := ask(part, key)
		switch {
		case err == nil && isExact:
			return Answered[A]{part, key, a}, nil
		case err == nil:
			estimate = cmp.Or(estimate, &Answered[A]{part, key, a})
		case isFinal(err, part, key):
			return Answered[A]{}, err
		case refusal == nil || (isSameVersion(key, part.From[0]) && saysMore(err, refusal)):
			refusal = err
		}
	}
	if estimate == nil {
		return Answered[A]{}, refusal
	}
	return *estimate, nil
}

func isSameVersion(a, b Key) bool { return a.Table.Group.Workload.Equal(b.Table.Group.Workload) }

func isFinal(err error, part Part, key Key) bool {
	doesNotFit := answer.IsRefusal(err, answer.NothingFits) && part.HasDriverOf(key)
	return doesNotFit || answer.IsRefusal(err, answer.BadQuestion)
}

// saysMore reports whether a refusal helps more than an earlier one. NotCovered says only that too little is measured.
func saysMore(err, earlier error) bool {
	return answer.IsRefusal(earlier, answer.NotCovered) && !answer.IsRefusal(err, answer.NotCovered)
}

// DescribeVersions says which hosts run which version of the job. It has no message unless the answers come from
// several.
func DescribeVersions[A any](f *Fleet, answers []Answered[A]) warning.Warning {
	var used []facts.VersionInUse
	for _, same := range lists.Group(answers, func(a Answered[A]) *installation { return a.installation }) {
		version := same[0].From.Table.Group.Workload
		used = append(used, facts.VersionInUse{Version: version, GPUs: same[0].installation.gpus})
	}
	if len(used) < 2 {
		return warning.Warning{}
	}
	if text := f.DescribeVersions(used); text != "" {
		return wording.SeveralVersions(text)
	}
	return warning.Warning{}
}
