// Package ownership decides which team may change a matrix or an import. A matrix is all sweeps of one name and origin,
// and an import all imported formulas of one workload. Each belongs to the team that first stored it.
//
// Cells have no owner, so that teams share their runs. Names are not kept apart by team, so two teams cannot both have
// a matrix called nightly.
//
// Start reading at Caller.ClaimMatrix.
package ownership

import "context"

// Caller is who has sent a request. The zero value may change everything: it is the fleet itself, or anybody in a
// fleet without tokens.
type Caller struct {
	Team    string
	IsAdmin bool
	// Teams has the team of each token that exists now, by its name.
	Teams map[string]string
}

// MayChangeAll reports whether the caller is bound to no team.
func (c Caller) MayChangeAll() bool { return c.IsAdmin || c.Team == "" }

// mayChange takes the team that owns something, which is "" if none does.
func (c Caller) mayChange(owner string) bool {
	return c.MayChangeAll() || owner == "" || owner == c.Team
}

type callerKey struct{}

// WithCaller returns the context of a request.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the zero value outside a request.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// Error is returned for a change to what another team owns. Nothing was changed.
type Error struct{ why string }

func (e *Error) Error() string { return e.why }
