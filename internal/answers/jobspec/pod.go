package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// Pod is the part of a Spec that container schedulers take.
type Pod struct {
	// Annotations are named without the prefix "oomfleet/".
	Annotations []Pair
	Container   string
	// GPUs is how many cards the job gets, GPUMem how many MiB of each where they are counted.
	GPUs, GPUMem int64
	// Reserve is how many MiB of a card the job takes; 0 where that is not known.
	Reserve int64
	// CardMiB is the card's usable memory; 0 where that is not known.
	CardMiB int64
	// Share is what to request for Reserve from a scheduler that counts nvidia-smi's total, in MiB.
	Share int64
	// Overbooked is a warning if the scheduler may put more copies of the job on a card than fit.
	Overbooked string
	// Device is the card that a resource claim selects.
	Device Device
	// Replicas is how many parts MPS divides a card into, Part the size of each.
	Replicas int64
	Part     string
}

// Limits returns the container's resource limits.
func (p Pod) Limits() []Pair {
	limits := []Pair{{"nvidia.com/gpu", fmt.Sprint(p.GPUs)}}
	if p.GPUMem > 0 {
		limits = append(limits, Pair{"nvidia.com/gpumem", fmt.Sprint(p.GPUMem)})
	}
	return limits
}

func newPod(r answer.Recommendation, o Options) Pod {
	p := Pod{Container: containerName(r.Workload), GPUs: int64(max(1, o.GPUs)), Reserve: wholeMiBUp(r.Reserve)}
	p.Share = shareOfTotal(p.Reserve, o.Card.Usable)
	p.CardMiB = int64(o.Card.Usable / proto.MiB)
	if r.Reserve > 0 && r.AllocatorCap > 0 {
		p.Annotations = []Pair{
			{"card-bytes", fmt.Sprint(int64(r.Reserve))},
			{"allocator-cap-bytes", fmt.Sprint(int64(r.AllocatorCap))},
		}
	}
	p.Annotations = append(p.Annotations, []Pair{{"quota-kind", string(r.QuotaKind)}, {"quota-bytes", fmt.Sprint(int64(r.Quota))}, {"basis", string(r.Basis)},
		{"origin", string(r.Origin)}, {"run", describeJobWith(r, nil)}, {"gpu", r.GPU}, {"driver", r.Driver},
		{"applied-index", fmt.Sprint(r.AppliedIndex)}}...)
	if r.MixesDrivers() {
		p.Annotations = append(p.Annotations, Pair{"drivers", r.DriverSummary()})
	}
	if r.IsBorrowed() {
		p.Annotations = append(p.Annotations, Pair{"borrowed-for", r.DescribeBorrower()})
	}
	return p
}

// containerName is a workload's name in the letters that Kubernetes takes.
func containerName(workload string) string {
	name := cmp.Or(strings.Trim(strings.ToLower(notInName().ReplaceAllString(workload, "-")), "-"), "workload")
	return strings.TrimRight(name[:min(len(name), 63)], "-")
}

// fillKubernetes writes the plain form: a whole card, and PyTorch's own limit.
func (b *builder) fillKubernetes() error {
	if b.r.QuotaKind != proto.QuotaAllocator {
		return fmt.Errorf("plain Kubernetes hands out whole cards and enforces no %s quota: ask with --kind allocator, or with --format hami or mps", b.r.QuotaKind)
	}
	return b.setLimit()
}

// fillDRA writes a claim for the reserve, which the scheduler counts, and PyTorch's own limit.
// The template's names are those of kubernetes-sigs/dra-driver-nvidia-gpu (consumable_shares.go).
func (b *builder) fillDRA() error {
	switch {
	case b.r.QuotaKind != proto.QuotaAllocator:
		return fmt.Errorf("a resource claim only counts memory, and enforces no %s quota: ask with --kind allocator", b.r.QuotaKind)
	case b.Reserve == 0:
		return errors.New("a resource claim needs the memory of the whole process, which no recording of this job has: use --format kubernetes")
	}
	return b.setLimit()
}

// Claim names the ResourceClaimTemplate. A template cannot be changed, so its name holds what it requests.
func (p Pod) Claim() string {
	if p.GPUs > 1 {
		return fmt.Sprintf("%s-%dgpus-%dmi", p.Container, p.GPUs, p.Reserve)
	}
	return fmt.Sprintf("%s-%dmi", p.Container, p.Reserve)
}

// ClaimedMiB returns the memory in a name that Claim made; 0 for any other name.
func ClaimedMiB(template string) int64 {
	digits, ours := strings.CutSuffix(template[strings.LastIndexByte(template, '-')+1:], "mi")
	size, err := strconv.ParseInt(digits, 10, 64)
	if !ours || err != nil {
		return 0
	}
	return size
}

var (
	notInName   = lazyregexp.New(`[^a-zA-Z0-9]`)
	plainName   = lazyregexp.New(`^[A-Za-z][\w-]*$`)
	yamlKeyword = lazyregexp.New(`^(?i:y|n|yes|no|on|off|true|false|null)$`)
)

// quoteName quotes a name that YAML would not read as that text.
func quoteName(name string) string {
	if plainName().MatchString(name) && !yamlKeyword().MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

// fillHAMi writes HAMi's form: it limits what a container holds on the card.
func (b *builder) fillHAMi() error {
	if b.r.QuotaKind == proto.QuotaAllocator {
		return errors.New("HAMi's limit includes the CUDA context, which an allocator quota does not count: ask with --kind process or device")
	}
	b.GPUMem = wholeMiBUp(b.r.Quota)
	b.Comments = append(b.Comments, "requests one virtual GPU; gpumem is its memory in MiB")
	b.warnOfHAMiTotal()
	return nil
}

// The replicas into which NVIDIA's device plugin divides a card with MPS: it
// refuses a file with fewer, and its daemon one with more.
const minReplicas, maxReplicas = 2, 48

// fillMPS writes the NVIDIA device plugin's form: its configuration, which divides a
// card's memory evenly, and the pod that takes one part.
func (b *builder) fillMPS() error {
	if b.r.QuotaKind != proto.QuotaProcess {
		return fmt.Errorf("MPS limits the memory of a whole process, so %s cannot be used: ask with --kind process", quotaOf(b.r.QuotaKind))
	}
	if b.o.Card.Usable == 0 {
		return errors.New("the card's total memory is needed to compute MPS shares: give --card-memory")
	}
	if b.Replicas = min(int64(b.o.Card.Usable/b.r.Quota), maxReplicas); b.Replicas < minReplicas {
		return fmt.Errorf("the run needs %s, more than half of the card's %s, so MPS cannot share the card: give it a whole card, with --format kubernetes", b.r.Quota, b.o.Card.Usable)
	}
	b.Part = (b.o.Card.Usable / proto.Bytes(b.Replicas)).RoundDown(proto.MiB).InMiB()
	return b.setLimit()
}

// untried marks the forms of systems that no run of ours has seen.
const untried = "UNTRIED: written from the vendor's documentation, and never tested on such a system"

// fillDmem writes the limit of a cgroup, which MPS v3 enforces for all device memory.
func (b *builder) fillDmem() error {
	if b.r.QuotaKind == proto.QuotaAllocator {
		return errors.New("the cgroup's dmem.max includes the CUDA context, which an allocator quota does not count: ask with --kind process or device")
	}
	b.Comments = append(b.Comments, untried, "MPS v3 enforces this: driver 615 and CUDA 13.4 or newer, Linux 6.14 or newer with cgroup v2, no MIG; run it as root before the job starts")
	return nil
}

// fillECS writes a part of a task definition of Amazon ECS, which shares a card by MPS. JSON
// has no comments, so a label says what is to be known.
func (b *builder) fillECS() error {
	if b.r.QuotaKind != proto.QuotaProcess {
		return fmt.Errorf("ECS uses MPS, which limits the memory of a whole process, so %s cannot be used: ask with --kind process", quotaOf(b.r.QuotaKind))
	}
	b.GPUMem = wholeMiBUp(b.r.Quota)
	b.Annotations = append([]Pair{{"note", untried}}, b.Annotations...)
	return nil
}

// quotaOf is a kind's quota with its article.
func quotaOf(kind proto.QuotaKind) string {
	if kind == proto.QuotaAllocator {
		return "an allocator quota"
	}
	return fmt.Sprintf("a %s quota", kind)
}
