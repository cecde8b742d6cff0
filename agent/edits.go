package agent

import (
	"slices"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// edits tells an edit during a run, which makes the run worthless, from what the job does to its files without
// Python's help, as with chmod, cp or a native tool. Only contents count, and a second run settles what one cannot.
type edits struct {
	lastRun map[proto.JobID]runEdits
}

// runEdits is what a run did to the files of its job, as far as the next one needs to know.
type runEdits struct {
	editVerdict
	// touched has the values of the parts that it touched, and rewritten the settings that the job seems to write.
	touched   proto.Parts
	rewritten []proto.Part
	// makesCode and makesFiles say that the job was seen to make code, or other files, that differ from run to run.
	makesCode, makesFiles bool
}

// editVerdict says what is to become of a run.
type editVerdict struct {
	// changed are the parts of which it is not known what the run has seen. It counts if there are none.
	changed proto.Parts
	// repeat says that these are not watched yet, so that only a second run at once can tell whether they change.
	repeat bool
	// again says that the run before it did not count either, so that trying once more may not help.
	again bool
}

// judge holds a run against the looks at its job before and after it. It takes the files that the job makes itself
// out of the manifest's parts, and adds them to seen.LeftOut if that is not nil.
func (e *edits) judge(id proto.JobID, seen probe.Observation, before, after jobLook) editVerdict {
	last := e.lastRun[id]
	this := runEdits{touched: proto.Parts{}, makesCode: last.makesCode, makesFiles: last.makesFiles}
	this.changed = after.values.ChangedSince(before.values)
	this.again = len(last.changed) > 0
	for _, part := range seen.Touched {
		if value, isPart := seen.Evidence.Manifest.Parts[part]; isPart {
			this.touched[part] = value
		}
	}
	this.takeOutputs(seen, before, last)
	wasEdited := len(this.changed) > 0
	this.judgeUnwatched(seen, before, last)
	this.repeat = len(this.changed) > 0 && !wasEdited && !last.repeat
	// If code was rewritten too, it may be a deploy that keeps copying all files, and not the job.
	if !slices.ContainsFunc(seen.Rewritten, proto.Part.IsCode) {
		this.rewritten = lists.Keep(seen.Rewritten, func(part proto.Part) bool {
			manifest := seen.Evidence.Manifest
			isSteady := manifest.Parts[part] != "" && this.changed[part] == ""
			return isSettingsFile(part) && (isSteady || slices.Contains(manifest.Outputs, part))
		})
	}
	if e.lastRun == nil {
		e.lastRun = map[proto.JobID]runEdits{}
	}
	e.lastRun[id] = this
	return this.editVerdict
}

// takeOutputs settles which files are outputs. One that is watched becomes an output only when the job changes its
// content: through Python, or in some other way by which it also rewrote the file in the last run.
func (r *runEdits) takeOutputs(seen probe.Observation, before jobLook, last runEdits) {
	manifest := seen.Evidence.Manifest
	manifest.Outputs = slices.DeleteFunc(manifest.Outputs, func(part proto.Part) bool {
		return before.values[part] != "" && r.changed[part] == ""
	})
	for _, part := range r.changed.Sorted() {
		isRewritten := slices.Contains(last.rewritten, part) && slices.Contains(seen.Rewritten, part)
		isWritten := slices.Contains(seen.Written, part) || isRewritten
		if isWritten && !slices.Contains(manifest.Outputs, part) {
			manifest.Outputs = append(manifest.Outputs, part)
		}
	}
	for _, part := range slices.Concat(manifest.Outputs, before.watch.TrustedOutputs()) {
		leaveOut(seen, part, "output")
		delete(r.changed, part)
		delete(r.touched, part)
	}
}

// judgeUnwatched decides on the touched parts that no look has covered. One that the last run left with the same
// content stays a part. The job has made those that are new or different in a repeated run too.
func (r *runEdits) judgeUnwatched(seen probe.Observation, before jobLook, last runEdits) {
	hasNewNames := slices.ContainsFunc(last.changed.Sorted(), func(part proto.Part) bool {
		return part.IsCode() && seen.Evidence.Manifest.Parts[part] == ""
	})
	r.makesCode = r.makesCode || (last.repeat && hasNewNames)
	for part, value := range r.touched {
		isKnown := before.values[part] != "" || last.touched[part] == value
		isMadeCode := part.IsCode() && r.makesCode && last.touched[part] == ""
		isMadeAsBefore := r.makesFiles && slices.Contains(seen.Rewritten, part)
		isMadeFile := isSettingsFile(part) && (last.repeat || isMadeAsBefore)
		switch {
		case isKnown:
		case isMadeCode || isMadeFile:
			r.makesFiles = r.makesFiles || isMadeFile
			leaveOut(seen, part, "differs in each run")
		default:
			r.changed[part] = value
		}
	}
}

func leaveOut(seen probe.Observation, part proto.Part, why string) {
	_, name := part.Split()
	if seen.Evidence.Manifest.Parts[part] != "" && seen.LeftOut != nil {
		seen.LeftOut[name] = why
	}
	delete(seen.Evidence.Manifest.Parts, part)
}

func isSettingsFile(part proto.Part) bool {
	kind, _ := part.Split()
	return kind == proto.PartFile && !part.IsCode()
}
