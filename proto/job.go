package proto

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ParamJobVersion is the parameter that keeps apart the results of a job before and after an edit or an upgrade that
// changed its allocations. The fleet sets it. A job's first version has none.
const ParamJobVersion = "job_version"

// JobVersion returns the value of ParamJobVersion, which is empty for a job's first version.
func (w Workload) JobVersion() string { return w.Params[ParamJobVersion] }

// WithJobVersion returns another version of the same workload.
func (w Workload) WithJobVersion(version string) Workload {
	if version == "" {
		return w.without(ParamJobVersion)
	}
	params := map[string]string{}
	maps.Copy(params, w.Params)
	params[ParamJobVersion] = version
	return Workload{Name: w.Name, Params: params}
}

// WithoutVersion returns the workload without its command line and job version: what all its versions have in common.
func (w Workload) WithoutVersion() Workload {
	if _, isCommand := w.Command(); isCommand {
		w = w.without(ParamCommand)
	}
	return w.without(ParamJobVersion)
}

func (w Workload) without(param string) Workload {
	if _, has := w.Params[param]; !has {
		return w
	}
	if len(w.Params) == 1 {
		return Workload{Name: w.Name}
	}
	w.Params = maps.Clone(w.Params)
	delete(w.Params, param)
	return w
}

// IsFunction reports whether the workload is a user's Python function, named as module:function.
func (w Workload) IsFunction() bool { return strings.Contains(w.Name, ":") }

// IsUsersOwn reports whether the workload is a command or a function, and not built in.
func (w Workload) IsUsersOwn() bool {
	_, isCommand := w.Command()
	return isCommand || w.IsFunction()
}

// UsesAgentsTorch reports whether a workload runs in the agent's Python environment. A command that names none of
// its programs may bring a torch of its own.
func (w Workload) UsesAgentsTorch() bool {
	text, isCommand := w.Command()
	return !isCommand || slices.ContainsFunc(strings.Fields(text), func(word string) bool {
		return word == "python" || word == "python3" || word == "torchrun"
	})
}

// JobID identifies a workload with its parameters and command line, whatever its files hold.
type JobID string

// JobID returns the id that all values of ParamJobVersion share.
func (w Workload) JobID(origin Origin) JobID {
	w = w.without(ParamJobVersion)
	return JobID(ShortDigest(fmt.Appendf(nil, "%q %q %q", origin, w.Name, w.Params)))
}

// ShortDigest returns the first 16 hexadecimal digits of the SHA-256 of data.
func ShortDigest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}

// Manifest says what one run ran.
type Manifest struct {
	Parts Parts `json:"parts"`
	// Outputs are files that would be parts if the job had not written them.
	Outputs []Part `json:"outputs,omitempty"`
	// Omitted counts the parts that did not fit into MaxPartsBytes.
	Omitted int `json:"omitted,omitempty"`
}

// CopyID identifies a JobCopy among those of its job.
type CopyID string

// JobCopy is one state of a job's files and packages. Copies that allocate alike have the same version.
type JobCopy struct {
	ID CopyID `json:"id" doc:"The id that agents announce for it."`
	// Version is the ParamJobVersion of the results that hold for this copy.
	Version string `json:"version,omitempty" doc:"The job_version of its results; absent for the first."`
	// Parts are those of all its runs together. Until it has run, they are only those that set it apart.
	Parts  Parts `json:"parts" doc:"The digest of each file and link, and the version of each package."`
	HasRun bool  `json:"has_run,omitempty" doc:"Whether a run of it has passed."`
}

// JobWatch tells agents which copies of a job the fleet knows, so that they can say which one they have.
type JobWatch struct {
	Job      JobID    `json:"job"`
	Workload Workload `json:"workload"`
	// Revision changes whenever Copies do.
	Revision uint64 `json:"revision"`
	// Copies are ordered from the oldest to the newest.
	Copies []JobCopy `json:"copies"`
	// Outputs are the files that the job is known to write.
	Outputs []Part `json:"outputs,omitempty"`
}

// Version returns the version of a known copy.
func (w JobWatch) Version(id CopyID) (version string, known bool) {
	for _, c := range w.Copies {
		if c.ID == id {
			return c.Version, true
		}
	}
	return "", false
}

// MaxChangedParts is how many changed parts an agent names in its announcement.
const MaxChangedParts = 12

// JobState says which copy of a job an agent would run now.
type JobState struct {
	// Revision is that of the JobWatch which the agent has compared its files with.
	Revision uint64 `json:"revision,omitempty" doc:"The raft index of the list of copies that the agent knows."`
	// Copy is empty if the agent does not have the job. It is a new id if the agent has none of the known copies.
	Copy CopyID `json:"copy,omitempty" doc:"The id of the agent's copy; absent if it lacks the job."`
	// Base is then the most similar known copy, and Changed has the agent's values of the parts that differ from it.
	// More counts those beyond MaxChangedParts.
	Base    CopyID `json:"base,omitempty" doc:"If the copy is not known yet, the most similar one that is."`
	Changed Parts  `json:"changed,omitempty" doc:"The digests and versions that differ from that one's."`
	More    int    `json:"more,omitempty" doc:"How many more differ."`
}

// Identify returns the state of an agent on which the parts have these values. Of equally good copies it prefers the
// one that the agent had last, which may be empty, and then the newest.
func (w JobWatch) Identify(now Parts, last CopyID) JobState {
	conflicts := make([]Parts, len(w.Copies))
	match := -1
	for i, known := range w.Copies {
		conflicts[i] = w.findConflicts(now, known)
		// A copy that has not run says too little to win over one that has.
		outranks := match < 0 || known.HasRun || !w.Copies[match].HasRun
		if len(conflicts[i]) == 0 && outranks {
			match = i
		}
	}
	if match >= 0 {
		return JobState{Revision: w.Revision, Copy: w.Copies[match].ID}
	}
	base := w.findBase(conflicts, last)
	if base < 0 {
		return JobState{Revision: w.Revision}
	}
	changed := conflicts[base].First(MaxChangedParts)
	return JobState{
		Revision: w.Revision,
		Copy:     w.unusedID(fmt.Appendf(nil, "%q %q", w.Copies[base].ID, conflicts[base])),
		Base:     w.Copies[base].ID,
		Changed:  changed,
		More:     len(conflicts[base]) - len(changed),
	}
}

// findConflicts returns the parts in which an agent differs from a copy. A copy does not vouch for the parts that it
// lacks, so it is also held to the copies that agree with it and know more.
func (w JobWatch) findConflicts(now Parts, known JobCopy) Parts {
	conflicts := now.ChangedSince(known.Parts)
	if len(conflicts) > 0 || !known.HasRun {
		return conflicts
	}
	for _, other := range w.Copies {
		isAlike := other.HasRun && len(other.Parts.ChangedSince(known.Parts)) == 0
		if isAlike && other.Parts.HasCurrentRules() {
			maps.Copy(conflicts, now.ChangedSince(other.Parts))
		}
	}
	return conflicts
}

// Requiring returns the watch with these parts in each copy that has run. No agent matches one that lacked them.
func (w JobWatch) Requiring(parts []Part) JobWatch {
	unknown := Parts{}
	for _, part := range parts {
		unknown[part] = "not watched"
	}
	w.Copies = slices.Clone(w.Copies)
	for i, known := range w.Copies {
		if known.HasRun {
			w.Copies[i].Parts = maps.Clone(unknown)
			maps.Copy(w.Copies[i].Parts, known.Parts)
		}
	}
	return w
}

// HasCurrentRules reports whether an agent that follows WatchRules has run the job.
func (w JobWatch) HasCurrentRules() bool {
	return slices.ContainsFunc(w.Copies, func(c JobCopy) bool { return c.Parts.HasCurrentRules() })
}

// TrustedOutputs returns the outputs that are not to be watched. Code never is one, and agents of 0.8.0 also named
// files that the job had not written.
func (w JobWatch) TrustedOutputs() []Part {
	if !w.HasCurrentRules() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.Outputs), Part.IsCode)
}

// findBase returns the position of the copy with the fewest conflicts among those that have run, if any has.
func (w JobWatch) findBase(conflicts []Parts, last CopyID) int {
	anyHasRun := slices.ContainsFunc(w.Copies, func(c JobCopy) bool { return c.HasRun })
	base := -1
	for i, known := range slices.Backward(w.Copies) {
		switch {
		case anyHasRun && !known.HasRun:
		case base < 0 || len(conflicts[i]) < len(conflicts[base]):
			base = i
		case len(conflicts[i]) == len(conflicts[base]) && known.ID == last:
			base = i
		}
	}
	return base
}

// unusedID derives an id that no known copy has. Agents with the same files arrive at the same one.
func (w JobWatch) unusedID(seed []byte) CopyID {
	for {
		id := NewCopyID(seed)
		if _, taken := w.Version(id); !taken {
			return id
		}
		seed = append(seed, id...)
	}
}

// NewCopyID derives a copy's id from what sets it apart. It is short, because people see it as a job's version.
func NewCopyID(seed []byte) CopyID { return CopyID(ShortDigest(seed)[:8]) }
