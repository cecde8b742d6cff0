package answer

import "github.com/oomfleet/oomfleet/internal/base/lists"

// Answers give the reserve and the boundary twice: under the manual's names, and under those of the first releases.
// All code that works an answer out uses the older fields, Card and Survive. WithBothNames copies them once the answer
// is finished. A client calls it too, because coordinators before 0.9.0 send only the older fields.

// Document is an answer with a reserve or a boundary in it.
type Document[T any] interface{ WithBothNames() T }

// Finish calls WithBothNames on the result of a function that can fail.
func Finish[T Document[T]](document T, err error) (T, error) { return document.WithBothNames(), err }

// WithBothNames returns the amounts with Reserve set.
func (n Needs) WithBothNames() Needs {
	n.Reserve = n.Card
	return n
}

// WithBothNames returns the recommendation with each Reserve and Boundary in it set.
func (r Recommendation) WithBothNames() Recommendation {
	r.Needs = r.Needs.WithBothNames()
	r.Boundary = r.Survive
	r.Drivers = lists.Map(r.Drivers, DriverQuota.withBothNames)
	r.Advice.Remedies = lists.Map(r.Advice.Remedies, Alternative.withBothNames)
	r.Advice.OtherLoadings = lists.Map(r.Advice.OtherLoadings, Alternative.withBothNames)
	return r
}

func (d DriverQuota) withBothNames() DriverQuota {
	d.Reserve = d.Card
	return d
}

func (alt Alternative) withBothNames() Alternative {
	alt.Needs = alt.Needs.WithBothNames()
	alt.Boundary = alt.Survive
	return alt
}

// WithBothNames returns the result with each Reserve and Boundary in it set.
func (l Largest) WithBothNames() Largest {
	l.At = l.At.WithBothNames()
	if l.Next != nil {
		l.Next = new(l.Next.WithBothNames())
	}
	return l
}

// WithBothNames returns the result with each Reserve and Boundary in it set.
func (r Replicas) WithBothNames() Replicas {
	r.At = r.At.WithBothNames()
	return r
}

// WithBothNames returns the comparison with each Reserve and Boundary in it set.
func (s SideBySide) WithBothNames() SideBySide {
	s.A = s.A.WithBothNames()
	s.B = s.B.WithBothNames()
	return s
}
