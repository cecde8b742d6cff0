package agent

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/jobwatch"
	"github.com/oomfleet/oomfleet/proto"
)

// edits tells an edit during a run, which makes the run worthless, from what the job writes without Python's help,
// for example through a shell's redirection. The difference shows when the job is run again.
type edits struct {
	// lastRun has, for each job, the parts that were touched during its last run.
	lastRun map[proto.JobID]proto.Parts
}

// editVerdict says what is to become of a run.
type editVerdict struct {
	// changed are the parts of which it is not known what the run has seen. It counts if there are none.
	changed proto.Parts
	// again says that the run before it was touched too, so that trying once more may not help.
	again bool
}

// judge holds a run against the looks at its job before and after it. It moves the files that turn out to be written
// by the job to the manifest's outputs.
func (e *edits) judge(id proto.JobID, seen probe.Observation, before, after jobLook) editVerdict {
	manifest := seen.Evidence.Manifest
	if manifest == nil {
		return editVerdict{}
	}
	lastRun := e.lastRun[id]
	verdict := editVerdict{changed: after.values.ChangedSince(before.values), again: len(lastRun) > 0}
	touched := proto.Parts{}
	for _, part := range seen.Touched {
		value := manifest.Parts[part]
		touched[part] = value
		_, isWatched := before.values[part]
		earlier, wasTouched := lastRun[part]
		switch {
		case isWatched: // the two looks have decided
		case wasTouched && earlier == value, verdict.again && isSettingsFile(part):
			manifest.Outputs = append(manifest.Outputs, part)
		default:
			verdict.changed[part] = value
		}
	}
	for _, part := range slices.Concat(manifest.Outputs, before.watch.Outputs) {
		delete(manifest.Parts, part)
		delete(verdict.changed, part)
	}
	maps.Copy(touched, verdict.changed)
	if e.lastRun == nil {
		e.lastRun = map[proto.JobID]proto.Parts{}
	}
	e.lastRun[id] = touched
	return verdict
}

func isSettingsFile(part proto.Part) bool {
	kind, name := part.Split()
	return kind == proto.PartFile && !jobwatch.IsCode(name)
}
