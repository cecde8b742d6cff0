package matrix

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/proto"
)

// Options is what a file is read with. The zero value reads it as it stands.
type Options struct {
	// Installed are the stacks of the registered agents. They stand for the
	// word `installed`; nil means that nothing is known of agents.
	Installed []proto.Stack
	// Placeholder leaves the word `installed` standing in cells where Installed is
	// nil, for a look at a file without a fleet. Such cells have no id yet.
	Placeholder bool
	// Set are overrides in the order given, each "path=value" as --set takes
	// it: see docs/matrix.md.
	Set []string
	// Agents are the registered agents, which have the text of a workload.command.
	Agents []proto.AgentInfo
	// Automatic is set when a rollout policy expands its matrix for one GPU model. Exclude rules may then name
	// drivers that this model lacks, and the agents must be able to enforce the quota.
	Automatic bool
	// New is set for a matrix that a user hands in, and not for a stored one. A parameter's value that looks like
	// several, such as 2..5, is then an error unless it stands in quotes, and so is a credential.
	New bool
}

// Spec is a matrix file that was read and found good, before `installed` is
// resolved and the axes are combined.
type Spec struct {
	Name string
	// Workload has the parameters of workload.params. Variants lists those of the cells.
	Workload proto.Workload
	// IgnoreEnv are the variables that have no effect on the job's memory, sorted.
	IgnoreEnv []string
	// UpperLimits are the parameters that also answer for smaller values, sorted by name.
	UpperLimits []proto.UpperLimit
	// GPU is the target's model, or Installed. It is empty while the file has
	// a problem that leaves it open.
	GPU       string
	QuotaKind proto.QuotaKind
	Step      proto.Bytes
	Search    proto.Search
	// MaxCells is the limit that holds for this file.
	MaxCells int
	// Notices are remarks in the order of the file; they stop nothing.
	Notices Problems
	// Rollout is the standing order of the file; nil for a matrix that is
	// swept once.
	Rollout *proto.RolloutPolicy

	layout
}

// layout is what of a file `installed` and the product still have to come to.
type layout struct {
	gpuAt     *yaml.Node
	commandAt *yaml.Node
	// given has what workload.params says, without any default.
	given   paramSet
	axes    selection
	exclude []selection
	include []selection
	targets []target

	limitTests limitTests
}

// NeedsInstalled reports whether cells of the spec depend on which agents are
// registered.
func (s *Spec) NeedsInstalled() bool {
	return s.commandAt != nil || s.saysInstalled() || s.findBranch() != nil
}

// saysInstalled reports whether the GPU or a driver is `installed`.
func (s *Spec) saysInstalled() bool {
	return s.GPU == Installed || slices.ContainsFunc(slices.Concat([]selection{s.axes}, s.exclude, s.include), func(sel selection) bool { return sel.hasDriver(Installed) })
}

// Parse reads a matrix file and checks all that can be checked without knowing
// the agents. The error is a Problems with everything that is wrong.
func Parse(source []byte, options Options) (*Spec, error) {
	r := &reader{}
	spec := r.parse(source, options)
	if r.hasCredential {
		return nil, r.finish(r.problems)
	}
	if len(r.problems) > 0 {
		// Rules are checked too, or their errors would show only once the others are mended.
		// They depend on the axes, so they wait until every axis has a known name.
		if spec.axes.at != nil && !spec.axes.hasUnknownKey {
			r.leave(spec)
			r.judge(spec)
		}
		return nil, r.finish(append(r.problems, r.readings...))
	}
	spec.Notices = r.finish(append(r.notices, r.readings...))
	return spec, nil
}

// parse returns a spec with everything that could be read; it is usable only
// when r has no problems afterwards.
func (r *reader) parse(source []byte, options Options) *Spec {
	spec := &Spec{GPU: Installed, MaxCells: DefaultMaxCells}
	r.isNew = options.New
	r.resembled = map[string]string{}
	root := r.load(source)
	if root == nil {
		return spec
	}
	r.override(root, options.Set)
	if !r.checkSize(root) {
		return spec
	}
	before := len(r.problems)
	s, ok := r.section(root, "", reflect.TypeFor[File]())
	if !ok {
		return spec
	}
	if len(r.problems) > before && s.value("target") == nil {
		spec.GPU = "" // the misspelt key may be target
	}
	r.header(s, spec)
	if at := s.value("workload"); at != nil {
		spec.Workload = r.workload(at, spec)
	} else {
		r.fail(s.node, "workload is missing: the program to run, for example workload: {name: esmfold}")
	}
	if at := s.value("axes"); at != nil {
		spec.axes = r.axes(at)
	} else {
		r.fail(s.node, "axes is missing: the values to combine, for example axes: {seq_len: [128, 256]}")
	}
	spec.exclude = r.rules(s, "exclude", spec.axes)
	spec.include = r.rules(s, "include", spec.axes)
	r.params(spec)
	r.upperLimits(spec)
	r.refuseSteeringVariables(spec)
	r.target(s.value("target"), spec)
	r.quota(s.value("quota"), spec)
	r.search(s.value("search"), &spec.Search)
	limits, _ := r.section(s.value("limits"), "limits", reflect.TypeFor[FileLimits]())
	r.setNumber(&spec.MaxCells, limits, "max_cells", proto.Range{1, HardMaxCells})
	r.rollout(s.value("rollout"), spec)
	if r.isNew {
		r.refuseCredentials(spec)
	}
	return spec
}

var sweepName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// plainName turns what people put between words into what a name has there.
var plainName = strings.NewReplacer("_", "-", " ", "-", ".", "-")

func (r *reader) header(s section, spec *Spec) {
	if at := s.value("apiVersion"); at == nil {
		r.fail(s.node, "apiVersion is missing; the first line of a matrix is apiVersion: %s", APIVersion)
	} else if text, ok := r.word(at, "apiVersion"); ok && text != APIVersion {
		r.fail(follow(at), "apiVersion is %q; this build reads %s", text, APIVersion)
	}
	at := s.value("name")
	if at == nil {
		r.fail(s.node, "name is missing: lower-case letters, digits and hyphens")
		return
	}
	text, ok := r.word(at, "name")
	kept := plainName.Replace(strings.ToLower(strings.TrimSpace(text)))
	switch {
	case ok && !sweepName.MatchString(kept):
		r.fail(follow(at), "name: %q must be up to 63 lower-case letters, digits and inner hyphens", text)
	case ok && kept != text:
		const form = "name: %q becomes %s, because a sweep's name is used in URLs"
		r.readings = append(r.readings, r.at(follow(at), fmt.Sprintf(form, text, kept)))
	}
	spec.Name = kept
}

// maxGPUName is longer than any product name of NVML (96 bytes with its NUL).
const maxGPUName = 96

func (r *reader) target(n *yaml.Node, spec *Spec) {
	before := len(r.problems)
	s, _ := r.section(n, "target", reflect.TypeFor[FileTarget]())
	if len(r.problems) > before {
		spec.GPU = "" // what follows from an unknown model would be a false alarm
	}
	if s.value("gpu") == nil {
		return
	}
	at := follow(s.value("gpu"))
	spec.GPU = ""
	if at.Kind == yaml.SequenceNode || (r.isNew && strings.Contains(at.Value, ",")) {
		r.fail(at, "target.gpu is a list; %s", severalCardsHint)
		return
	}
	text, ok := r.word(at, "target.gpu")
	if !ok {
		return
	}
	if len(text) > maxGPUName || strings.ContainsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) }) || text != strings.TrimSpace(text) {
		r.fail(at, "target.gpu: %q is not a GPU name as nvidia-smi prints it, for example NVIDIA H200", text)
		return
	}
	if r.isNew && deviceName().MatchString(text) {
		r.fail(at, "target.gpu: %q names a device, not a model; write the name that nvidia-smi prints, "+
			"for example NVIDIA H200, or leave target.gpu out", text)
		return
	}
	spec.GPU, spec.gpuAt = text, at
}
