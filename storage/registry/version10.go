package registry

import "slices"

// version10 is the version of commands and snapshots with anything that came with release 0.11.0.
const version10 = 10

// AllApplyVersion10 reports whether every coordinator has been upgraded to release 0.11.0 or later.
func AllApplyVersion10(members map[string]Member) bool {
	_, err := gate(version10, members)
	return err == nil
}

// needsVersion10 reports whether a command has anything that version 9 does not know.
func (c Command) needsVersion10() bool {
	cutsPieces := c.AddRevisions != nil && slices.ContainsFunc(c.AddRevisions.Revisions, Revision.cutsPieces)
	return c.CarryRuns || cutsPieces || c.hasVersion10Suspicions()
}

// withoutVersion10Fields drops what a command can do without while a coordinator still runs 0.10.0.
func (c Command) withoutVersion10Fields() Command {
	c.CarryRuns = false
	c = c.withoutVersion10Suspicions()
	return c
}

func (v View) hasVersion10Fields() bool {
	hasCarried := func(r *Record) bool { return len(r.Carried) > 0 }
	for _, r := range v.Records.All() {
		if hasCarried(r) || slices.ContainsFunc(r.Earlier, hasCarried) {
			return true
		}
	}
	for _, revisions := range v.Served {
		if slices.ContainsFunc(revisions, (*Revision).cutsPieces) {
			return true
		}
	}
	return v.hasVersion10Suspicions()
}

func (r Revision) cutsPieces() bool {
	return slices.ContainsFunc(r.Pieces, func(p Piece) bool { return p.Domain != nil })
}
