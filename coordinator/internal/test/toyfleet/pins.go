package toyfleet

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ServedPin is a revision that a client has been given.
type ServedPin struct {
	// Formula is the key of a group, or of a formula for all drivers.
	Formula registry.GroupKey
	Number  int
}

// PinLog has the terms of every revision that a fleet has served, and the raft index at which it first did.
type PinLog map[ServedPin]struct {
	terms string
	index uint64
}

func TermsOf(set formulaset.Set) (text string) {
	for _, c := range set {
		text += fmt.Sprintln(c.Group.Driver, c.Target, c.Domain, c.Terms)
	}
	return text
}

// FormulaQueries returns the unpinned queries for each group and for all drivers.
func FormulaQueries(book revision.Book) map[registry.GroupKey]revision.Query {
	queries := map[registry.GroupKey]revision.Query{}
	for _, family := range book.Families(book.View.GroupKeys()) {
		for _, key := range family {
			queries[key] = revision.Query{Groups: []registry.GroupKey{key}}
		}
		like := book.View.Revisions(family[0])[0].Models[0]
		var drivers []string
		for _, d := range book.ListDrivers([]string{answer.AllDrivers}, like.Origin, like.Group.GPU) {
			drivers = append(drivers, d.Version)
		}
		if drivers != nil {
			for torch, groups := range book.Parts(family) {
				key := registry.AllDriversKey(like)
				key.Group += torch
				queries[key] = revision.Query{Groups: groups, Drivers: drivers, All: true, OnlyTorch: torch}
			}
		}
	}
	return queries
}

// Check records what a fleet at rest serves, and reads every earlier revision again. Each must have its terms still,
// unless a restore has lost it, and must be called too low wherever it is below the newest one.
func (l PinLog) Check(view registry.View) error {
	book := revision.Open(view, &quota.Index{})
	queries := FormulaQueries(book)
	for key, q := range queries {
		a := book.Read(q)
		if len(a.Set) == 0 {
			continue
		}
		pin := ServedPin{key, a.Set[0].Revision}
		if a.Due || pin.Number == 0 {
			return fmt.Errorf("the leader has not stored a revision of %s", key.Group)
		}
		if known, served := l[pin]; !served || known.terms == TermsOf(a.Set) {
			known.terms = TermsOf(a.Set)
			known.index = view.AppliedIndex
			l[pin] = known
		} else {
			return fmt.Errorf("revision %d of %s was\n%sand is now\n%s",
				pin.Number, key.Group, known.terms, TermsOf(a.Set))
		}
	}
	for pin, known := range l {
		var a revision.Answer
		if q, ok := queries[pin.Formula]; ok {
			q.Revision = pin.Number
			a = book.Read(q)
		}
		if TermsOf(a.Set) != known.terms && (len(a.Set) > 0 || view.Restored < known.index) {
			return fmt.Errorf("revision %d of %s was\n%sand its pin gives\n%s",
				pin.Number, pin.Formula.Group, known.terms, TermsOf(a.Set))
		}
	}
	return nil
}
