package formula

import (
	"cmp"
	"slices"
)

// The origins that a client treats in their own way.
const (
	measured  = "measured"
	simulated = "simulated"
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

// listObjections says why a formula is not safe for production. It is empty if the formula is.
func (f Formula) listObjections(a answer) (objections []string) {
	if f.Origin != measured {
		objections = append(objections, "it is "+f.Origin+", so sweep the job on a real GPU")
	}
	for _, reason := range f.Reasons {
		if reason.Level != "note" && !slices.Contains(objections, reason.Message) {
			objections = append(objections, reason.Message)
		}
	}
	if len(objections) == 0 && a.isOld() {
		return []string{a.describeAge()}
	}
	if len(objections) == 0 && !f.Trusted {
		return []string{"only the targets reserve and cap have a safety margin"}
	}
	return objections
}

// withTrust sets Trusted and Reasons, in the formula and in its pieces.
func (f Formula) withTrust(a answer) Formula {
	f.Trusted = true
	f.Reasons = nil
	for i := range f.Pieces {
		p := &f.Pieces[i]
		if a.Reasons == nil {
			p.Reasons = f.readOlderFields(*p, a)
			p.Trusted = len(p.Reasons) == 0
		}
		f.Trusted = f.Trusted && p.Trusted
		for _, reason := range p.Reasons {
			if !slices.Contains(f.Reasons, reason) {
				f.Reasons = append(f.Reasons, reason)
			}
		}
	}
	return f
}

// readOlderFields returns the reasons of a piece from a coordinator of release 0.10.0 or earlier.
func (f Formula) readOlderFields(p Piece, a answer) (reasons []Reason) {
	for _, message := range f.NotCovered {
		reasons = append(reasons, Reason{"not_covered", "unsafe", message})
	}
	if f.TooLow != nil {
		reasons = append(reasons, Reason{"too_low", "unsafe", f.TooLow.Message})
	}
	if a.isOld() {
		reasons = append(reasons, Reason{"stale", "unsafe", a.describeAge()})
	}
	if !p.Checked.hasPassed() {
		code := cmp.Or(p.Checked.Verdict, "untested")
		reasons = append(reasons, Reason{code, "unchecked", "check runs have not confirmed this formula"})
	}
	return reasons
}
