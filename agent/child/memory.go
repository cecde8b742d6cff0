package child

import (
	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/internal/scratch"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
	"github.com/oomfleet/oomfleet/proto"
)

// jobMemory is what the runs of a command or a workload function hand on to the next. It lasts until the job is edited.
type jobMemory struct {
	// parts has the first value that a run has found for each of the job's parts.
	parts proto.Parts
	// wasTouched says that somebody has changed one of them during a run.
	wasTouched bool
	// sandbox is nil until a run needs one.
	sandbox *sandbox.Kept
	// copies has, by the job's parameters, the files that it is known to copy into {scratch}.
	copies map[string]map[scratch.Identity]bool
	// starts has what is known of the job's forks, by the way in which it starts.
	starts map[string]*forking.Start
}

// memoryOf returns the memory of a workload, and begins it if there is none.
func (p *Prober) memoryOf(w proto.Workload) *jobMemory {
	if p.memories[w.Name] == nil {
		p.memories[w.Name] = &jobMemory{
			copies: map[string]map[scratch.Identity]bool{}, starts: map[string]*forking.Start{},
		}
	}
	return p.memories[w.Name]
}

// forgetIfEdited lets an edited job start afresh. Its user cannot tidy up a sandbox, or put back what is gone there.
func (p *Prober) forgetIfEdited(w proto.Workload) {
	known := p.memories[w.Name]
	if known == nil {
		return
	}
	changed := p.files.Values(p.placeOf(w), known.parts.Sorted()).ChangedSince(known.parts)
	if len(changed) > 0 || known.wasTouched {
		p.forget(w.Name)
	}
}

func (p *Prober) forget(workload string) {
	p.endWarm(workload)
	known := p.memories[workload]
	delete(p.memories, workload)
	if known == nil || known.sandbox == nil {
		return
	}
	if err := known.sandbox.Close(); err != nil {
		p.cfg.Log.Warn("cannot remove a job's sandbox", "workload", workload, "error", err)
	}
}

// remember notes which version of its job a run has used.
func (p *Prober) remember(w proto.Workload, seen probe.Observation) {
	if seen.Evidence.Manifest == nil || !w.IsUsersOwn() {
		return
	}
	known := p.memoryOf(w)
	known.parts = known.parts.With(seen.Evidence.Manifest.Parts)
	// Outside a sandbox, the job itself may touch its files.
	known.wasTouched = known.sandbox != nil && len(seen.Touched) > 0
}
