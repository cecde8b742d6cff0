package family

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// The types of package caching in which the models are written.
type (
	Budget        = caching.Budget
	Event         = caching.Event
	Layout        = caching.Layout
	LimitKind     = caching.LimitKind
	PoolID        = caching.PoolID
	Program       = caching.Program
	ReplayOptions = caching.ReplayOptions
	ReplayResult  = caching.ReplayResult
	SearchResult  = caching.SearchResult
	Settings      = caching.Settings
	SweepOptions  = caching.SweepOptions
	TieRules      = caching.TieRules

	lane = caching.Lane
	pass = caching.Pass
	step = caching.Step
)
