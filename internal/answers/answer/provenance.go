package answer

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// Provenance is what a quota rests on, or a verdict on a job's memory such as "nothing fits".
type Provenance struct {
	Origin    proto.Origin
	IsBuiltIn bool
	Warnings  warning.List
}

// ProvenanceOf returns the provenance of a quota.
func ProvenanceOf(r Recommendation) Provenance {
	return Provenance{Origin: r.Origin, IsBuiltIn: r.IsBuiltIn(), Warnings: r.WarningList()}
}

// Refusef returns a *Refusal that is a verdict with this provenance.
func (p Provenance) Refusef(code Code, format string, args ...any) error {
	return &Refusal{Code: code, Why: fmt.Sprintf(format, args...), provenance: &p}
}

// AddToRefusal returns a *Refusal with more text at its end. It keeps the code and the provenance.
func AddToRefusal(err error, text string) error {
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok {
		return err
	}
	longer := *refusal
	longer.Why += text
	return &longer
}

// FindProvenance returns the provenance of an error that is such a verdict.
func FindProvenance(err error) (_ Provenance, isVerdict bool) {
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok || refusal.provenance == nil {
		return Provenance{}, false
	}
	return *refusal.provenance, true
}
