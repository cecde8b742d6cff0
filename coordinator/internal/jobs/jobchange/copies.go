package jobchange

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// maxCopies and maxJobBytes bound a job, which goes into one raft entry and one message to the agents.
	maxCopies   = 64
	maxJobBytes = 8 * proto.MaxPartsBytes
	// maxOutputs bounds the files that a job is remembered to write.
	maxOutputs = 128
	// maxNameBytes bounds one part's name or value.
	maxNameBytes = 1024
)

// Admission says what a result's manifest means for its job.
type Admission struct {
	// Copy is the one that ran. It is empty if there is a conflict, and if a job's first run did not pass.
	Copy proto.CopyID
	// Job is nil unless the run has added to what is known of it.
	Job *registry.Job
	// Conflict says how the run differs from its cell's version. The run must not count then.
	Conflict string
}

// Admit holds a result that has a manifest against the copies of its cell's version. A run that passed adds the parts
// which no other run has used. One that did not may have ended before it wrote a file that it had read.
func Admit(v registry.View, w proto.Workload, r proto.Result, now time.Time) Admission {
	passed := r.Outcome.Verdict() == proto.VerdictPass
	known := v.Jobs.Known[w.JobID(r.Origin)]
	if known == nil && !passed {
		return Admission{}
	}
	job := withOutputsOf(jobOf(v, r.Origin, w), r)
	parts := usableParts(r.Evidence.Manifest.Parts, job.Outputs)
	if known == nil {
		first := proto.JobCopy{ID: idOf(parts), Version: findFirstVersion(v, w), Parts: parts, HasRun: true}
		job.Copies = []registry.Copy{{JobCopy: first, Added: now}}
		return Admission{Copy: first.ID, Job: &job}
	}
	at := findAgreeing(WatchOf(v, &job, r.Stack.Pool(r.Origin)).Copies, w.JobVersion(), parts, r.Evidence.Copy)
	if at < 0 || isTrialOfAnother(job.Copies[at], w, r) {
		return Admission{Conflict: describeConflict(known, w.JobVersion(), parts)}
	}
	ran := &job.Copies[at]
	if passed {
		ran.Parts = ran.Parts.With(parts)
		ran.HasRun = true
	}
	admitted := Admission{Copy: ran.ID}
	before := known.Copies[at]
	gainsRules := before.HasRun && !before.Parts.HasCurrentRules() && ran.Parts.HasCurrentRules()
	if gainsRules {
		ran.WatchedSince = v.AppliedIndex + 1
	}
	isSame := ran.HasRun == before.HasRun && maps.Equal(ran.Parts, before.Parts)
	if !isSame || !slices.Equal(job.Outputs, known.Outputs) {
		admitted.Job = new(withinLimits(v, job, ran.ID))
	}
	return admitted
}

// findFirstVersion returns the version of a job's first copy, which has run a cell of w. That may be a spot check's.
func findFirstVersion(v registry.View, w proto.Workload) string {
	for _, check := range v.Jobs.SpotChecks {
		if check.Trial == w.JobVersion() {
			return check.Workload.JobVersion()
		}
	}
	return w.JobVersion()
}

// isTrialOfAnother reports whether a spot check's cell was run by an agent that has not said that it has the copy.
// Little may be known of a pending copy, so that the files of others would agree with it.
func isTrialOfAnother(known registry.Copy, w proto.Workload, r proto.Result) bool {
	isTrial := known.Pending || known.Version != w.JobVersion()
	return isTrial && r.Evidence.Copy != known.ID
}

func idOf(parts proto.Parts) proto.CopyID { return proto.NewCopyID(fmt.Appendf(nil, "%q", parts)) }

// jobOf returns a job that may be changed. It has no copies if it is new.
func jobOf(v registry.View, origin proto.Origin, w proto.Workload) registry.Job {
	known := v.Jobs.Known[w.JobID(origin)]
	if known == nil {
		return registry.Job{ID: w.JobID(origin), Origin: origin, Workload: w.WithJobVersion("")}
	}
	job := *known
	job.Copies = slices.Clone(job.Copies)
	job.Outputs = slices.Clone(job.Outputs)
	return job
}

// findAgreeing returns the position of a version's copy that has no other value for any of these parts, or -1.
func findAgreeing(copies []proto.JobCopy, version string, parts proto.Parts, preferred proto.CopyID) int {
	found := -1
	for i, known := range copies {
		if known.Version != version || len(parts.ChangedSince(known.Parts)) > 0 {
			continue
		}
		if known.ID == preferred {
			return i
		}
		found = i
	}
	return found
}

func describeConflict(job *registry.Job, version string, parts proto.Parts) string {
	const conflict = "this agent has another version of the job"
	if expected := job.CopyOfVersion(version); expected != nil {
		return conflict + ": " + proto.DescribeChange(expected.Parts, parts, 0)
	}
	return conflict
}

// usableParts returns what may be stored of the parts that an agent has sent.
func usableParts(sent proto.Parts, outputs []proto.Part) proto.Parts {
	parts := proto.Parts{}
	for part, value := range sent {
		if isPrintable(string(part)) && isPrintable(value) && !slices.Contains(outputs, part) {
			parts[part] = value
		}
	}
	return proto.Parts{}.With(parts)
}

func isPrintable(text string) bool {
	isOdd := func(r rune) bool { return unicode.IsControl(r) || r == unicode.ReplacementChar }
	return len(text) <= maxNameBytes && !strings.ContainsFunc(text, isOdd)
}

// withOutputs takes files that a run has written out of every copy, and remembers them while there is room.
func withOutputs(job registry.Job, outputs []proto.Part) registry.Job {
	for _, part := range outputs {
		if slices.Contains(job.Outputs, part) || !isPrintable(string(part)) {
			continue
		}
		wasPart := false
		for i, known := range job.Copies {
			if _, has := known.Parts[part]; has {
				wasPart = true
				job.Copies[i].Parts = maps.Clone(known.Parts)
				delete(job.Copies[i].Parts, part)
			}
		}
		if wasPart || len(job.Outputs) < maxOutputs {
			job.Outputs = append(job.Outputs[max(0, len(job.Outputs)+1-maxOutputs):], part)
		}
	}
	return job
}

// withCopy returns an agent's job, with the copy that it has announced. If that is new, it is pending.
func withCopy(v registry.View, origin proto.Origin, has registry.InstalledJob, now time.Time) registry.Job {
	job := jobOf(v, origin, has.Workload)
	id := has.State.Copy
	if id == "" || job.Copy(id) != nil {
		return job
	}
	added := proto.JobCopy{ID: id, Version: string(id), Parts: announcedParts(&job, has.State)}
	job.Copies = append(job.Copies, registry.Copy{JobCopy: added, Pending: true, Added: now})
	return withinLimits(v, job, id)
}

// announcedParts returns the parts of an unknown copy as far as an announcement tells them.
func announcedParts(job *registry.Job, state proto.JobState) proto.Parts {
	parts := usableParts(state.Changed, outputsOf(job).TrustedOutputs())
	base := job.Copy(state.Base)
	if base == nil || state.More > 0 {
		return parts
	}
	for part := range parts {
		if kind, _ := part.Split(); kind == proto.PartLink { // the files behind it are others now
			return parts
		}
	}
	return parts.With(base.Parts)
}

// withinLimits drops copies until a job is small enough. Those that no GPU has go first, and of these the ones that
// are pending or whose version has a newer copy, and then the oldest. An agent that returns to one gets a spot check.
func withinLimits(v registry.View, job registry.Job, keep proto.CopyID) registry.Job {
	size := 0
	for _, known := range job.Copies {
		size += known.Parts.Size()
	}
	for len(job.Copies) > maxCopies || size > maxJobBytes {
		at := findLeastNeeded(v, &job, keep)
		size -= job.Copies[at].Parts.Size()
		job.Copies = slices.Delete(slices.Clone(job.Copies), at, at+1)
	}
	return job
}

func findLeastNeeded(v registry.View, job *registry.Job, keep proto.CopyID) int {
	const lastOfVersion, inUse, kept = 1, 2, 4
	needs := map[proto.CopyID]int{keep: kept}
	for _, agent := range v.Jobs.Agents {
		needs[agent.States[job.ID].Copy] |= inUse
		if had := agent.Copies[job.ID]; len(had) > 0 {
			needs[had[0]] |= inUse
		}
	}
	for _, known := range job.Copies {
		if !known.Pending {
			needs[job.CopyOfVersion(known.Version).ID] |= lastOfVersion
		}
	}
	least := 0
	for i, known := range job.Copies {
		if needs[known.ID] < needs[job.Copies[least].ID] {
			least = i
		}
	}
	return least
}

// WatchOf returns what the agents of a pool are told of a job.
func WatchOf(v registry.View, job *registry.Job, pool proto.Pool) proto.JobWatch {
	watch := proto.JobWatch{Job: job.ID, Workload: job.Workload, Revision: job.Revision, Outputs: job.Outputs}
	for _, known := range job.Copies {
		known.Version = cmp.Or(FindTrialOn(v, pool, job.ID, known.ID), known.Version)
		watch.Copies = append(watch.Copies, known.JobCopy)
	}
	return watch
}

// FindUnused returns the jobs whose cells have all been removed.
func FindUnused(v registry.View) []proto.JobID {
	unused := maps.Clone(v.Jobs.Known)
	for key, record := range v.Records.All() {
		if len(unused) == 0 {
			break
		}
		delete(unused, record.Cell.Workload.JobID(key.Origin))
	}
	return slices.Sorted(maps.Keys(unused))
}
