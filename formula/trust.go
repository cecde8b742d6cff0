package formula

import (
	"reflect"
	"slices"
	"strings"
)

// The origins that a client treats in their own way.
const (
	measured  = "measured"
	simulated = "simulated"
	imported  = "imported"
)

// Reason is one thing to know about a formula before relying on it.
type Reason struct {
	// Code is a name such as "untested"; `fleetctl help answers` lists them. Later releases may add codes.
	Code string `json:"code"`
	// Level is "unsafe", "unchecked" or "note". A formula is trusted if all of its reasons are notes.
	Level string `json:"level"`
	// Message is for people, and its wording may change.
	Message string `json:"message"`
}

// IsTrustedAt reports whether a job of one size can rely on the formula. It may, even if other pieces are not trusted.
func (f Formula) IsTrustedAt(seqLen, batch int) bool {
	return slices.ContainsFunc(f.Pieces, func(p Piece) bool { return p.Trusted && p.Domain.contains(seqLen, batch) })
}

// LeftOut is a piece that a formula lacks, because it is not trusted.
type LeftOut struct {
	Domain  Domain   `json:"domain"`
	Reasons []Reason `json:"reasons"`
}

// leftOutItem is a LeftOut in a list of several groups.
type leftOutItem struct {
	LeftOut
	Group  Group
	Origin string
}

// tooLowItem is a TooLow in a list of several groups.
type tooLowItem struct {
	TooLow
	Group  Group
	Target string
}

// UntrustedError says why a formula was refused. It is ErrNotForProduction, ErrTooLow or both.
type UntrustedError struct {
	Message string
	Reasons []Reason
	// TooLow is set if the formula was pinned, and has the revision to switch to.
	TooLow *TooLow

	// isTooLow says that a strict query has met an unsafe reason, and isAllowed that nothing else speaks against it.
	isTooLow, isAllowed bool
}

func newUntrustedError(message string, reasons []Reason, low []tooLowItem, q Query) *UntrustedError {
	err := &UntrustedError{Message: message}
	for _, reason := range reasons {
		if !reason.isNote() && !slices.Contains(err.Reasons, reason) {
			err.Reasons = append(err.Reasons, reason)
		}
	}
	err.isTooLow = q.Strict && slices.ContainsFunc(reasons, Reason.isUnsafe)
	if len(low) > 0 {
		err.TooLow = &low[0].TooLow
	}
	return err
}

func (e *UntrustedError) Error() string { return e.Message }

// Is is for errors.Is.
func (e *UntrustedError) Is(target error) bool {
	if target == ErrTooLow {
		return e.isTooLow
	}
	return target == ErrNotForProduction && !e.isAllowed
}

func (r Reason) isUnsafe() bool { return r.Level == "unsafe" }

func (r Reason) isNote() bool { return r.Level == "note" }

func joinMessages(reasons []Reason) string { return strings.Join(listMessages(reasons), "; ") }

func listMessages(reasons []Reason) (messages []string) {
	for _, reason := range reasons {
		if !slices.Contains(messages, reason.Message) {
			messages = append(messages, reason.Message)
		}
	}
	return messages
}

func describeDoubts(doubts []Reason) string {
	return "the formula is not trusted: " + joinMessages(doubts) +
		"; to take the estimate anyway, set Query.AllowUntrusted (allow_untrusted)"
}

// withTrust sets Trusted, Reasons and LeftOut from an answer and the formula's own pieces.
func (f Formula) withTrust(a answer) Formula {
	f.Trusted = !a.isOld()
	f.Reasons = nil
	for _, p := range f.Pieces {
		f.Trusted = f.Trusted && p.Trusted
		for _, reason := range p.Reasons {
			if !slices.Contains(f.Reasons, reason) {
				f.Reasons = append(f.Reasons, reason)
			}
		}
	}
	isStale := func(reason Reason) bool { return reason.Code == "stale" }
	if a.isOld() && !slices.ContainsFunc(f.Reasons, isStale) {
		f.Reasons = append(f.Reasons, Reason{"stale", "unsafe", a.describeAge()})
	}
	for _, other := range a.LeftOut {
		if other.Origin == f.Origin && reflect.DeepEqual(other.Group, f.Group) {
			f.LeftOut = append(f.LeftOut, other.LeftOut)
		}
	}
	return f
}

// listDoubts returns the reasons for which the formula's pieces are not trusted. A peak is only a record, and has none.
func (f Formula) listDoubts() []Reason {
	doubts := slices.DeleteFunc(slices.Clone(f.Reasons), Reason.isNote)
	if len(doubts) == 0 && !f.Trusted && f.isLimit() {
		return []Reason{{"untested", "unchecked", "no run has tested it: sweep the job"}}
	}
	return doubts
}

// listAllDoubts adds those of the pieces that were left out.
func (f Formula) listAllDoubts() []Reason {
	doubts := f.listDoubts()
	for _, piece := range f.LeftOut {
		doubts = append(doubts, piece.Reasons...)
	}
	return doubts
}

// listWarnings returns the reasons of an answer that belong to none of its pieces, then the formula's doubts, and then
// why each piece was left out.
func (f Formula) listWarnings(a answer) []string {
	ofPieces := f.listAllDoubts()
	for _, item := range a.Coefficients {
		ofPieces = append(ofPieces, item.piece.Reasons...)
	}
	own := slices.DeleteFunc(slices.Clone(a.Reasons), func(r Reason) bool { return slices.Contains(ofPieces, r) })
	// A piece names its GPUs only in brief, and the answer in full.
	namesGPUs := func(reason Reason) bool { return reason.Code == "not_covered" }
	doubts := f.listDoubts()
	if slices.ContainsFunc(own, namesGPUs) {
		isBrief := func(reason Reason) bool { return namesGPUs(reason) && !slices.Contains(a.Reasons, reason) }
		doubts = slices.DeleteFunc(doubts, isBrief)
	}
	warnings := listMessages(append(own, doubts...))
	for _, piece := range f.LeftOut {
		warnings = append(warnings, "the formula leaves out "+piece.Domain.describe()+": "+joinMessages(piece.Reasons))
	}
	return warnings
}

func (f Formula) isLimit() bool { return f.Target == Cap || f.Target == Reserve }

// check returns an error unless a query takes the formula. Coordinators apply the same rule, so this is a second guard,
// except for Query.Strict, which only the client knows.
func (f Formula) check(a answer, q Query) error {
	isLifted := func(doubt Reason) bool {
		isOfImport := q.Origin == imported && doubt.Code == "untested"
		isAskedFor := !q.Production && (q.AllowUntrusted || isOfImport)
		return isAskedFor || !f.isLimit()
	}
	if doubts := slices.DeleteFunc(f.listDoubts(), isLifted); len(doubts) > 0 {
		return newUntrustedError(describeDoubts(doubts), doubts, a.TooLow, q)
	}
	if q.Production && (f.Origin != measured || !f.isLimit()) {
		const why = "only a cap or reserve that was measured on a real GPU is"
		return &UntrustedError{Message: ErrNotForProduction.Error() + ": " + why}
	}
	isSafe := func(reason Reason) bool { return !reason.isUnsafe() }
	all := slices.Concat(f.listAllDoubts(), a.Reasons)
	unsafe := slices.DeleteFunc(slices.Clone(all), isSafe)
	if q.Strict && len(unsafe) > 0 {
		err := newUntrustedError(ErrTooLow.Error()+": "+joinMessages(unsafe), all, a.TooLow, q)
		err.isAllowed = true
		return err
	}
	return nil
}
