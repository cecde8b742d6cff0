package formulaset

import (
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// Warnings returns those of a cap or reserve. If it has no reasons, because it is stored or comes from an old export,
// its verdict stands for them.
func Warnings(c proto.Coefficients) warning.List {
	if c.Trusted == nil {
		return warning.List{}.With(wording.OfVerdict(c.Checked))
	}
	return warning.FromReasons(c.Reasons)
}

// WithWarnings returns a cap or reserve with exactly these warnings. It is the only code that sets Trusted, Reasons and
// the verdict of a served piece.
func WithWarnings(c proto.Coefficients, warnings warning.List) proto.Coefficients {
	c.Trusted = new(warnings.Trusted())
	c.Reasons = warnings.Reasons()
	c.Checked = warnings.ApplyVerdict(c.Checked)
	return c
}

// Warn returns a cap or reserve with more warnings. It returns a formula for a peak as it is.
func Warn(c proto.Coefficients, more ...warning.Warning) proto.Coefficients {
	if !c.IsLimit() {
		return c
	}
	return WithWarnings(c, Warnings(c).With(more...))
}

// WarnPin is Warn for a piece of a pinned revision, whose field Checked always stays as it was stored.
func WarnPin(c proto.Coefficients, more ...warning.Warning) proto.Coefficients {
	warned := Warn(c, more...)
	warned.Checked = c.Checked
	return warned
}

// Warnings returns those of all the set's caps and reserves, each once.
func (s Set) Warnings() (warnings warning.List) {
	for _, c := range s {
		if c.IsLimit() {
			warnings = warnings.With(Warnings(c)...)
		}
	}
	return warnings
}
