package answer

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Answers give the reserve and the boundary twice: as Reserve and Boundary, and under the names of the first releases,
// Card and Survive. Code that works an answer out uses only the former, and WithBothNames copies them at the end. A
// client calls it too, because coordinators before 0.9.0 send only the older names.

// Document is an answer with a reserve or a boundary in it.
type Document[T any] interface{ WithBothNames() T }

// Finish calls WithBothNames on the result of a function that can fail.
func Finish[T Document[T]](document T, err error) (T, error) { return document.WithBothNames(), err }

// reserve also reads the older name, since a program outside this module may have set only that.
func (n Needs) reserve() proto.Bytes { return cmp.Or(n.Reserve, n.Card) }

func (a Amounts) boundary() proto.Bytes { return cmp.Or(a.Boundary, a.Survive) }

// WithBothNames returns the amounts with the reserve under both of its names.
func (n Needs) WithBothNames() Needs {
	n.Reserve = n.reserve()
	n.Card = n.Reserve
	return n
}

// WithBothNames returns the recommendation with each reserve and boundary under both of its names.
func (r Recommendation) WithBothNames() Recommendation {
	r.Needs = r.Needs.WithBothNames()
	r.Boundary = r.boundary()
	r.Survive = r.Boundary
	if r.Reasons == nil {
		r.Trusted = r.WarningList().Trusted()
	}
	r.Drivers = lists.Map(r.Drivers, DriverQuota.withBothNames)
	r.Advice.Remedies = lists.Map(r.Advice.Remedies, Alternative.withBothNames)
	r.Advice.OtherLoadings = lists.Map(r.Advice.OtherLoadings, Alternative.withBothNames)
	return r
}

func (d DriverQuota) withBothNames() DriverQuota {
	d.Reserve = cmp.Or(d.Reserve, d.Card)
	d.Card = d.Reserve
	return d
}

func (alt Alternative) withBothNames() Alternative {
	alt.Needs = alt.Needs.WithBothNames()
	alt.Boundary = cmp.Or(alt.Boundary, alt.Survive)
	alt.Survive = alt.Boundary
	return alt
}

// WithBothNames returns the result with each reserve and boundary under both of its names.
func (l Largest) WithBothNames() Largest {
	l.At = l.At.WithBothNames()
	if l.Next != nil {
		l.Next = new(l.Next.WithBothNames())
	}
	return l
}

// WithBothNames returns the result with each reserve and boundary under both of its names.
func (r Replicas) WithBothNames() Replicas {
	r.At = r.At.WithBothNames()
	return r
}

// WithBothNames returns the comparison with each reserve and boundary under both of its names.
func (s SideBySide) WithBothNames() SideBySide {
	s.A = s.A.WithBothNames()
	s.B = s.B.WithBothNames()
	return s
}
