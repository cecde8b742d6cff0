package models

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Settings are a job's allocator settings, with remarks on them for the user.
type Settings struct {
	allocator.Settings
	Remarks []string
	// IsModelled is false if the settings cannot be simulated, or if it is not known which the job chooses itself.
	IsModelled bool
}

// ReadSettings parses a job's allocator settings as its torch would. If the question names no version, that is the one
// of the newest run, or any version if anyTorch is set. After an error the settings are usable, but not modelled.
func ReadSettings(known *facts.Knowledge, anyTorch bool) (Settings, error) {
	env, isKnown := known.AllocatorEnv()
	measured := known.Summary.Torch()
	torch := cmp.Or(known.Torch, measured)
	anyTorch = anyTorch && known.Torch == ""
	read, err := allocator.ReadEnv(env, torch)
	switch {
	case read.Ignored && !answer.BeforeTorch210(measured):
		// An old torch ignores PYTORCH_ALLOC_CONF, so the commands that we print set PYTORCH_CUDA_ALLOC_CONF.
		read, err = allocator.ReadEnv(map[string]string{allocator.EnvConf: env[allocator.EnvConfNew]}, torch)
	case err != nil && anyTorch:
		read, err = allocator.ReadEnv(env, "")
	}
	if anyTorch {
		torch = ""
	}
	settings := read.Settings.WithTies(allocator.TieRulesOf(torch))
	settings.NoRetry = read.Throws && known.LimitsProcess()
	return Settings{Settings: settings, Remarks: read.Notes, IsModelled: err == nil && isKnown}, err
}

// FillsAnyCap reports whether the settings let reserved memory grow to whatever limit there is.
func (s Settings) FillsAnyCap() bool { return s.Expandable && s.MaxSplit > 0 }

// TreatsCapAsCard reports whether the allocator acts under its own cap as it does on a full GPU. With expandable
// segments or garbage collection it does not.
func (s Settings) TreatsCapAsCard() bool { return !s.Expandable && s.GCThreshold == 0 }

// IsSurelyExpandable reports whether the job is known to use expandable segments.
func (s Settings) IsSurelyExpandable() bool { return s.Expandable && s.IsModelled }

// describeAllocatorHabits returns the notes on a job that does without workspaces, or sets the allocator up itself.
func describeAllocatorHabits(known *facts.Knowledge) (notes warning.List) {
	if known.HasAdapted() {
		notes = notes.With(wording.Adaptive())
	}
	if conf, _ := known.OwnSettings(); conf != "" {
		notes = notes.With(wording.OwnSettings(conf))
	}
	return notes
}
