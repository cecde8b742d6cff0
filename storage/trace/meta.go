package trace

import (
	"encoding/json"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// Meta is what a trace file says of its run beside the events. Everything is
// optional: a zero value means that the file does not say.
type Meta struct {
	// Cell is the run's cell. A file that was not written by this fleet knows
	// less: its quota kind, step and environment are empty.
	Cell  proto.Cell
	Stack proto.Stack
	// Origin is measured or simulated; empty in a file from elsewhere.
	Origin proto.Origin
	// Settings are the allocator's effective settings as the run saw them.
	// Values that are not text are kept as compact JSON.
	Settings map[string]string
	// Peaks of the whole run as its meters showed them, and what the process
	// held before its first tensor.
	PeakAllocated proto.Bytes
	PeakReserved  proto.Bytes
	ProcessPeak   proto.Bytes
	Context       proto.Bytes
	Weights       proto.Bytes
	// DeviceTotal is the card's memory.
	DeviceTotal proto.Bytes
	// Truncated says that the start of the trace was lost.
	Truncated bool
	// Extra are the keys of the file that have no field here, kept as they are.
	Extra map[string]string
}

// OutsideAllocator is what the process held beside the allocator's segments at
// its peak (context, modules, libraries): process peak less reserved peak.
// False when one of the two is not known.
func (m Meta) OutsideAllocator() (proto.Bytes, bool) {
	if m.PeakReserved == 0 {
		return 0, false
	}
	return proto.Meters{ProcessPeak: &m.ProcessPeak, PeakReserved: &m.PeakReserved}.OutsideAllocator()
}

// AllocatorConf is the value of PYTORCH_CUDA_ALLOC_CONF that the run was recorded under.
// Old versions of torch do not report it; the cell's environment then says it.
func (m Meta) AllocatorConf() string {
	if _, reported := m.Settings[allocator.EnvConf]; reported {
		return (&snapshot.Snapshot{Settings: m.Settings}).Conf()
	}
	return m.Cell.Env[allocator.EnvConf]
}

// AllocatorSettings are the settings that the run was recorded under, as its
// version of torch read them, with that version's tie rules.
func (m Meta) AllocatorSettings() (allocator.Settings, error) {
	conf, ties := m.AllocatorConf(), allocator.TieRulesOf(m.Stack.Torch)
	read, err := allocator.ReadEnv(map[string]string{allocator.EnvConf: conf}, m.Stack.Torch)
	if err != nil { // the run did start, whatever its version says: a nightly build, for example
		settings, err := allocator.ParseSettings(conf)
		return settings.WithTies(ties), err
	}
	// Versions disagree on ">". A snapshot names no version, but has the table that torch made.
	var byMiB map[int64]int64
	if strings.Contains(conf, ">") && json.Unmarshal([]byte(m.Settings["roundup_power2_divisions"]), &byMiB) == nil {
		for i := range read.Settings.Divisions {
			if n, ok := byMiB[1<<i]; ok && n >= 0 && n <= 1<<30 && n&(n-1) == 0 {
				read.Settings.Divisions[i] = n
			}
		}
	}
	return read.Settings.WithTies(ties), nil
}
