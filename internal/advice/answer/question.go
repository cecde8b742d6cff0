// Package answer defines the questions about a job's GPU memory and the JSON documents that answer them.
// It looks up no evidence and replays nothing. Package coordinator/quota publishes these types under the same names.
//
// Start reading at Question, then Recommendation.
package answer

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// DefaultRisk is the accepted probability of running out of memory under a quota from a fitted curve, if the question
// gives none.
const DefaultRisk = 0.01

// A question's risk must lie in this range. A handful of recordings cannot support a smaller risk, and a larger one is
// useless.
const minRisk, maxRisk = 0.0001, 0.5

// MaxSeqLen and MaxBatch are the largest length and batch size in a question. Larger values are taken for typing
// mistakes.
const MaxSeqLen, MaxBatch = 1_000_000, 100_000

// mostMargin is the largest margin that a question may ask for. No GPU has that much memory.
const mostMargin = 1024 * proto.GiB

// Subject names a workload, its settings and the GPU that it runs on. GPU, Driver and Params may be empty if the fleet
// knows only one choice.
type Subject struct {
	Workload  string            `json:"workload"`
	Params    map[string]string `json:"params,omitempty"`
	GPU       string            `json:"gpu"`
	Driver    string            `json:"driver"`
	ChunkSize int               `json:"chunk_size"`
	Env       map[string]string `json:"env"`
}

// Question asks for the quota of one run.
type Question struct {
	Subject
	SeqLen, Batch int
	Kind          proto.QuotaKind
	// Origin may be empty. Measured results are then preferred to simulated ones, and those to imported ones.
	Origin proto.Origin
	// Risk is the accepted probability of running out of memory under a quota from a fitted curve. 0 means DefaultRisk.
	Risk float64
	// Margin, if set, is added to the boundary in place of the usual margins. A margin of 0 asks for the boundary
	// itself.
	Margin *proto.Bytes
	// Extrapolate allows an answer for sizes outside the range that was fitted. Such an answer is marked.
	Extrapolate bool
	// CardMemory is the usable memory of the job's card, if GPU does not name a card. CardName is set if that amount
	// stands for a kind of card, like "32 GB card".
	CardMemory proto.Bytes
	CardName   string
	// Advise asks for remedies and for the other ways of loading the model. That takes extra replays.
	Advise bool
	// Torch is the job's version of PyTorch, if it is known. Remedies that it lacks are left out.
	Torch string
}

// Code tells programs why a question was refused.
type Code string

// The reasons for refusing a question.
const (
	// BadQuestion means that a field of the question is invalid.
	BadQuestion Code = "bad_request"
	// UnknownDriver means that the workload has no results under the driver that the question names.
	UnknownDriver Code = "unknown_driver"
	// Ambiguous means that several GPUs, drivers or workload variants match, and the question must name one.
	Ambiguous Code = "ambiguous"
	// OutsideDomain means that the workload has results, but none that cover this length and batch size.
	OutsideDomain Code = "outside_domain"
	// NotCovered means that the workload has no results with these settings.
	NotCovered Code = "not_covered"
	// NothingFits means that even the smallest known run needs more memory than the question offers.
	NothingFits Code = "nothing_fits"
)

// Refusal is the error for a question that has no answer. Code is for programs, and Why tells people what to do.
type Refusal struct {
	Code Code
	Why  string
}

// Error returns the reason for the refusal.
func (r *Refusal) Error() string { return r.Why }

// Refusef returns a *Refusal with a formatted reason.
func Refusef(code Code, format string, args ...any) error {
	return &Refusal{Code: code, Why: fmt.Sprintf(format, args...)}
}

// Validate returns a *Refusal if a field of the question is invalid.
func (q Question) Validate() error {
	switch {
	case q.SeqLen < 1 || q.SeqLen > MaxSeqLen:
		return Refusef(BadQuestion, "seq_len is %d, and must be between 1 and %d", q.SeqLen, MaxSeqLen)
	case q.Batch < 1 || q.Batch > MaxBatch:
		return Refusef(BadQuestion, "batch is %d, and must be between 1 and %d", q.Batch, MaxBatch)
	}
	if q.ChunkSize < 0 {
		return Refusef(BadQuestion, "chunk_size is %d, and must be at least 0 (0 is no chunking)", q.ChunkSize)
	}
	if q.Margin != nil && (*q.Margin < 0 || *q.Margin > mostMargin) {
		return Refusef(BadQuestion, "margin_bytes is %d, and must be between 0 and %d", int64(*q.Margin), int64(mostMargin))
	}
	if q.Risk != 0 && !(q.Risk >= minRisk && q.Risk <= maxRisk) {
		return Refusef(BadQuestion, "risk is %g, and must be a probability between %g and %g", q.Risk, minRisk, maxRisk)
	}
	if _, err := proto.ParseQuotaKind(string(q.Kind)); err != nil {
		return Refusef(BadQuestion, "quota_kind: %v", err)
	}
	if _, err := proto.ParseOrigin(string(q.Origin)); err != nil && q.Origin != "" {
		return Refusef(BadQuestion, "origin: %v", err)
	}
	return q.validateEnv()
}

// validateEnv refuses allocator settings that PyTorch would reject. It also refuses a memory fraction, because the quota
// sets that.
func (q Question) validateEnv() error {
	env := proto.Cell{Env: q.Env}.AllocatorEnv()
	_, err := allocator.SettingsFromEnv(env)
	if err := RefuseSettings(err); err != nil {
		return err
	}
	if err := CheckSettings(env, q.Torch); err != nil {
		return Refusef(BadQuestion, "%v", err)
	}
	for name, conf := range env {
		if strings.Contains(strings.Join(strings.Fields(conf), ""), "per_process_memory_fraction") {
			return Refusef(BadQuestion, "env: %s sets per_process_memory_fraction, which is what the quota sets: leave it out", name)
		}
	}
	return nil
}

// LimitsProcess reports whether the quota counts all GPU memory of the process, and not only that of PyTorch's
// allocator.
func (q Question) LimitsProcess() bool { return q.Kind != proto.QuotaAllocator }

// Job is a question together with the inputs that one process works through.
type Job struct {
	Question
	// Lengths is nil for one input in a process of its own.
	Lengths Lengths
	Loop    Loop
}

// BeforeTorch210 reports whether a version of torch is known and older than 2.10. That release added PYTORCH_ALLOC_CONF
// and the setting for a memory fraction.
func BeforeTorch210(version string) bool {
	return allocator.TorchBefore(version, 2, 10)
}

// CheckSettings refuses allocator settings that are newer than the job's version of torch,
// under either name of the variable.
func CheckSettings(vars map[string]string, torch string) error {
	env := map[string]string{allocator.EnvConf: cmp.Or(vars[allocator.EnvConf], vars[allocator.EnvConfNew])}
	_, errAny := allocator.ReadEnv(env, "") // an error here is not about the version, so it is left to the caller
	if _, err := allocator.ReadEnv(env, torch); err != nil && errAny == nil {
		return err
	}
	return nil
}

// RefuseSettings turns an error from reading allocator settings into a *Refusal if torch would not start with them. It
// returns nil for valid settings that cannot be replayed, since real runs may have measured them.
func RefuseSettings(err error) error {
	var unsupported *allocator.UnsupportedEnvError
	if err == nil || errors.Is(err, allocator.ErrBackend) || errors.As(err, &unsupported) {
		return nil
	}
	return Refusef(BadQuestion, "env: %v", err)
}
