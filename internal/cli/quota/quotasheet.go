package quota

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// forms are the texts that schedulers take, one template for each.
//
//go:embed forms/*.tmpl
var forms embed.FS

// pair is a name with its value.
type pair struct{ Name, Value string }

// sheet is what the templates fill in.
type sheet struct {
	Head        []string // comments
	Annotations []pair
	Container   string
	Vars        []pair
	GPUMem      int64 // MiB of the card, where the form counts them
	GPUs        int64 // how many cards; 0 is one
	Bytes       int64 // of the quota
	Replicas    int64
	Part        string   // what each of them has
	Gres        []string // Slurm's lines
	Limits      []string // comments behind them
}

func (s sheet) Fill(format string) (string, error) {
	t, err := template.New("").Funcs(template.FuncMap{"line": cli.OneLine, "shell": cli.Quoted, "text": text}).ParseFS(forms, "forms/common.tmpl", "forms/"+format+".tmpl")
	if err != nil {
		return "", fmt.Errorf("read the form %s: %w", format, err)
	}
	var out strings.Builder
	if err := t.ExecuteTemplate(&out, format+".tmpl", s); err != nil {
		return "", fmt.Errorf("fill in the form %s: %w", format, err)
	}
	return out.String(), nil
}

// text is a string of YAML and of JSON, which YAML reads as it is.
func text(s string) string {
	out, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("a string always marshals: %v", err))
	}
	return string(out)
}

// Sheet begins with the two numbers and the question, and has what the format
// needs beside them.
func (f *FormFlags) Sheet(r api.Recommendation) (sheet, error) {
	s := sheet{Container: containerName(r.Workload), Bytes: int64(r.Quota)}
	if r.Card > 0 && r.AllocatorCap > 0 {
		s.Head = append(s.Head, fmt.Sprintf("reserve %s of the card; the cap of PyTorch's allocator that belongs to it is %s", cli.MiB(r.Card), cli.MiB(r.AllocatorCap)))
		s.Annotations = []pair{{"card-bytes", fmt.Sprint(int64(r.Card))}, {"allocator-cap-bytes", fmt.Sprint(int64(r.AllocatorCap))}}
	}
	s.Head = append(s.Head, summary(r))
	s.Annotations = append(s.Annotations, []pair{{"quota-kind", string(r.QuotaKind)}, {"quota-bytes", fmt.Sprint(int64(r.Quota))}, {"basis", string(r.Basis)},
		{"origin", string(r.Origin)}, {"run", runOf(r)}, {"gpu", r.GPU}, {"driver", r.Driver}, {"applied-index", fmt.Sprint(r.AppliedIndex)}}...)
	if r.BorrowedFor != "" {
		s.Annotations = append(s.Annotations, pair{"borrowed-for", r.BorrowedFor})
	}
	fill := map[string]func(*sheet, api.Recommendation) error{FormatSlurm: f.slurm, FormatKubernetes: f.kubernetes, formatHAMi: f.hami, formatMPS: f.mps,
		formatDmem: f.dmem, formatECS: f.ecs, FormatEnv: f.env}[f.Format]
	return s, fill(&s, r)
}

// set takes over variables, in order.
func (s *sheet) set(vars map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		s.Vars = append(s.Vars, pair{name, vars[name]})
	}
}

// limited has the variables that set the quota, and the notes on them.
func (f *FormFlags) limited(s *sheet, r api.Recommendation) error {
	vars, notes, err := f.Variables(r)
	if err != nil {
		return err
	}
	s.set(vars)
	s.Head = append(s.Head, notes...)
	return nil
}

// env are shell exports.
func (f *FormFlags) env(s *sheet, r api.Recommendation) error { return f.limited(s, r) }

// containerName is a workload's name in the letters that Kubernetes takes.
func containerName(workload string) string {
	name := strings.Trim(strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		}
		return '-'
	}, workload), "-")
	if name == "" {
		return "workload"
	}
	return strings.TrimRight(name[:min(len(name), 63)], "-")
}

// kubernetes is the plain form: a whole card, and PyTorch's own limit.
func (f *FormFlags) kubernetes(s *sheet, r api.Recommendation) error {
	if r.QuotaKind != proto.QuotaAllocator {
		return fmt.Errorf("plain Kubernetes hands out whole cards and enforces no %s quota: ask with --kind allocator, or with --format hami or mps", r.QuotaKind)
	}
	return f.limited(s, r)
}

// hami is HAMi's form: it limits what a container holds on the card.
func (f *FormFlags) hami(s *sheet, r api.Recommendation) error {
	if r.QuotaKind == proto.QuotaAllocator {
		return errors.New("HAMi limits all that a container holds on the card, CUDA context included, which an allocator quota does not count: ask with --kind process or device")
	}
	s.set(r.Env)
	s.GPUMem = wholeMiBUp(r.Quota)
	s.Head = append(s.Head, "gpumem is in MiB, one virtual GPU of it")
	return nil
}

// The replicas into which NVIDIA's device plugin divides a card with MPS: it
// refuses a file with fewer, and its daemon one with more.
const minReplicas, maxReplicas = 2, 48

// mps is the NVIDIA device plugin's form: its configuration, which divides a
// card's memory evenly, and the pod that takes one part.
func (f *FormFlags) mps(s *sheet, r api.Recommendation) error {
	if r.QuotaKind != proto.QuotaProcess {
		return fmt.Errorf("MPS limits a process, which is not what %s counts: ask with --kind process", quotaOf(r.QuotaKind))
	}
	if f.Total == 0 {
		return errors.New("the card's total is not known from any run, and MPS divides it: give --card-memory")
	}
	if s.Replicas = min(int64(f.Total/r.Quota), maxReplicas); s.Replicas < minReplicas {
		return fmt.Errorf("the run needs %s, more than half of the card's %s, and the plugin shares a card among at least two: give it a whole card, with --format kubernetes", r.Quota, f.Total)
	}
	s.Part = cli.MiB((f.Total / proto.Bytes(s.Replicas)).RoundDown(proto.MiB))
	return f.limited(s, r)
}

// untried marks the forms of systems that no run of ours has seen.
const untried = "UNTRIED: written from the maker's documentation, and run on no such system"

// dmem is the limit of a cgroup, which MPS v3 enforces for all device memory.
func (f *FormFlags) dmem(s *sheet, r api.Recommendation) error {
	if r.QuotaKind == proto.QuotaAllocator {
		return errors.New("dmem.max limits all that a cgroup holds on the card, CUDA context included, which an allocator quota does not count: ask with --kind process or device")
	}
	s.set(r.Env)
	s.Head = append(s.Head, untried, "MPS v3 enforces this: driver 615 and CUDA 13.4 or newer, Linux 6.14 or newer with cgroup v2, no MIG; run it as root before the job starts")
	return nil
}

// ecs is a part of a task definition of Amazon ECS, which shares a card by MPS. JSON
// has no comments, so a label says what is to be known.
func (f *FormFlags) ecs(s *sheet, r api.Recommendation) error {
	if r.QuotaKind != proto.QuotaProcess {
		return fmt.Errorf("ECS shares a card by MPS, which limits a process, and that is not what %s counts: ask with --kind process", quotaOf(r.QuotaKind))
	}
	s.set(r.Env)
	s.GPUMem = wholeMiBUp(r.Quota)
	s.Annotations = append([]pair{{"note", untried}}, s.Annotations...)
	return nil
}
