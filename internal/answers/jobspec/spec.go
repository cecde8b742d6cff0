// Package jobspec turns a quota into what a job is started with: environment variables,
// Slurm lines and pod fields. The command line prints a Spec, the webhook patches it into
// a pod and the Slurm table stores it. It asks no fleet and writes no file.
//
// Start reading at New.
package jobspec

import (
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// The formats.
const (
	Slurm      = "slurm"
	Kubernetes = "kubernetes"
	DRA        = "dra"
	HAMi       = "hami"
	MPS        = "mps"
	Dmem       = "dmem"
	ECS        = "ecs"
	Env        = "env"
)

// Formats returns all of them.
func Formats() []string { return []string{Slurm, Kubernetes, DRA, HAMi, MPS, Dmem, ECS, Env} }

// LimitsProcess reports whether a format limits the whole process, not PyTorch's allocator.
func LimitsProcess(format string) bool {
	return slices.Contains([]string{HAMi, MPS, Dmem, ECS}, format)
}

// Options say where a job will run.
type Options struct {
	Format string
	// Card is the job's card; the zero value is the card of the answer.
	Card cards.Card
	// Shards is how many Slurm shards a GPU has; 0 asks for whole GPUs.
	Shards int
	// GPUs is how many cards the job uses; 0 is one.
	GPUs int
	// Torch is the job's version of PyTorch; empty is that of the recording.
	Torch string
	// Reporting, if set, is passed on to a job that gets the import hook.
	Reporting *Reporting

	// isHookOnly says that the import hook sets the cap, and no variable is to have a fraction.
	isHookOnly bool
}

// Pair is a name with its value.
type Pair struct{ Name, Value string }

// Spec is what a job needs from its scheduler and in its environment.
type Spec struct {
	Format string
	// Comments describe the answer, VarNotes what must be known of Vars.
	Comments, VarNotes []string
	Vars               []Pair
	// Warnings are those of the answer. Comments has them too.
	Warnings []string
	// ReportNotes say that this cap was just too low for another job. The webhook sets and shows them.
	ReportNotes []string
	// Unset is a variable that would hide one of Vars from torch.
	Unset string
	// Gres is Slurm's generic resource, like "shard:12".
	Gres string
	// Bytes is the quota.
	Bytes int64
	Pod
}

// builder fills in a Spec for one answer.
type builder struct {
	Spec
	r answer.Recommendation
	o Options
	// vars become Vars.
	vars map[string]string
}

// New returns the specification of a job. It fails if the job does not fit the card, or
// if the format cannot carry the answer's kind of quota.
func New(r answer.Recommendation, o Options) (Spec, error) {
	if err := answer.CheckSettings(EnvForAnyTorch(r), o.Torch); err != nil {
		return Spec{}, err
	}
	return build(r, o)
}

func build(r answer.Recommendation, o Options) (Spec, error) {
	if r.Quota <= 0 {
		return Spec{}, fmt.Errorf("the coordinator answered with an invalid quota of %d bytes", int64(r.Quota))
	}
	o.Card = chooseCard(r, o.Card)
	if o.Card.Usable > 0 && max(r.Quota, r.Reserve) > o.Card.Usable {
		return Spec{}, fmt.Errorf("the run needs %s, and the card has %s: it does not fit%s", r.DescribeNeed(), o.Card.Usable.InMiB(), r.Advice.Hint())
	}
	b := &builder{r: r, o: o, vars: envForTorch(r, o.Torch), Spec: Spec{Format: o.Format, Bytes: int64(r.Quota), Pod: newPod(r, o)}}
	b.Comments, b.Warnings = describeAnswer(r), r.Warnings()
	fill := map[string]func() error{Slurm: b.fillSlurm, Kubernetes: b.fillKubernetes, DRA: b.fillDRA, HAMi: b.fillHAMi, MPS: b.fillMPS,
		Dmem: b.fillDmem, ECS: b.fillECS, Env: b.setLimit}[o.Format]
	if fill == nil {
		return Spec{}, fmt.Errorf("the format is %q, and must be one of %s", o.Format, strings.Join(Formats(), ", "))
	}
	err := fill()
	b.setVars(b.vars)
	return b.Spec, err
}

// CheckEnforceable refuses to limit other people's jobs by a simulation that was not asked for.
func CheckEnforceable(r answer.Recommendation, askedOrigin string) error {
	if r.Origin == proto.OriginSimulated && askedOrigin == "" {
		return fmt.Errorf("the fleet has only simulated numbers for %s, which limit jobs only with --origin simulated", r.Workload)
	}
	return nil
}

func (s *Spec) setVars(vars map[string]string) {
	s.Vars = lists.Map(slices.Sorted(maps.Keys(vars)), func(name string) Pair { return Pair{name, vars[name]} })
}

func (s Spec) mapVars() map[string]string {
	vars := map[string]string{}
	for _, v := range s.Vars {
		vars[v.Name] = v.Value
	}
	return vars
}

// Brief returns the specification without the description of its evidence.
func (s Spec) Brief() Spec {
	s.Comments, s.Annotations = nil, s.Annotations[:min(2, len(s.Annotations))]
	if s.Format != Env {
		s.VarNotes = nil
	}
	return s
}

//go:embed forms/*.tmpl
var forms embed.FS

// Text returns the lines that a shell or scheduler takes.
func (s Spec) Text() (string, error) {
	quote := func(s string) (string, error) { // YAML reads JSON's strings too
		var out strings.Builder
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(s)
		return strings.TrimSuffix(out.String(), "\n"), err
	}
	t, err := template.New("").Funcs(template.FuncMap{"line": OneLine, "shell": QuoteShell, "text": quote, "name": quoteName}).ParseFS(forms, "forms/common.tmpl", "forms/"+s.Format+".tmpl")
	if err != nil {
		return "", fmt.Errorf("read the template for %s: %w", s.Format, err)
	}
	var out strings.Builder
	if err := t.ExecuteTemplate(&out, s.Format+".tmpl", s); err != nil {
		return "", fmt.Errorf("fill in the template for %s: %w", s.Format, err)
	}
	return out.String(), nil
}
