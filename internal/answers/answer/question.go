// Package answer defines the questions about a job's GPU memory and the JSON documents that answer them.
// It looks up no evidence and replays nothing. Package coordinator/quota publishes these types under the same names.
//
// Start reading at Question, then Recommendation.
package answer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// DefaultRisk is the default accepted probability of running out of memory under a limit taken from a fitted curve.
const DefaultRisk = 0.01

// minRisk and maxRisk bound the out-of-memory probability that a user may accept. A handful of measured runs cannot
// support a smaller probability, and a larger probability is useless.
const minRisk, maxRisk = 0.0001, 0.5

// MaxSeqLen and MaxBatch are the largest length and batch size in a question. Larger values are taken for typing
// mistakes.
const MaxSeqLen, MaxBatch = proto.MaxSeqLen, 100_000

// mostMargin is the largest safety margin that a user may ask for. No GPU has that much memory.
const mostMargin = 1024 * proto.GiB

// Subject names a workload, its settings and the GPU that it runs on. GPU and Params may be empty if the fleet knows
// only one choice. An empty Driver means all.
type Subject struct {
	Workload  string            `json:"workload"`
	Params    map[string]string `json:"params,omitempty"`
	GPU       string            `json:"gpu"`
	Driver    string            `json:"driver"`
	ChunkSize int               `json:"chunk_size"`
	Env       map[string]string `json:"env"`
}

// Question asks which GPU memory limit a job needs at one sequence length and batch size.
type Question struct {
	Subject
	SeqLen, Batch int
	Kind          proto.QuotaKind
	// Origin selects measured, simulated or imported results. If it is empty, they are preferred in that order.
	Origin proto.Origin
	// Risk is the accepted probability of running out of memory under a limit that is taken from a fitted curve. 0 means
	// DefaultRisk.
	Risk float64
	// Margin, if set, replaces the usual safety margins. A margin of 0 asks for the job's bare memory need.
	Margin *proto.Bytes
	// Extrapolate allows a fitted curve to be used outside the lengths and batch sizes that it was fitted to.
	Extrapolate bool
	// CardMemory is the usable memory of the job's GPU, for when no GPU model is named. CardName is set if that amount
	// stands for a class of GPUs, like "32 GB card".
	CardMemory proto.Bytes
	CardName   string
	// Advise asks for suggestions that save memory, and for other ways of loading the model. This takes longer.
	Advise bool
	// Torch is the job's PyTorch version, if known. Suggestions that need a newer version are left out.
	Torch string
	// ExactParams says that Params are all of a measured workload's, so that no other variant or version of it matches.
	ExactParams bool
	// SweptLimits, if set, are the values of the workload's upper limits whose results are to answer.
	SweptLimits map[string]int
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
	// NothingFits means that even the smallest known input needs more GPU memory than is available.
	NothingFits Code = "nothing_fits"
)

// Refusal is the error for a question that has no answer. Code is for programs, and Why tells people what to do.
type Refusal struct {
	Code    Code
	Why     string
	WaysOut []WayOut

	// provenance is set if the refusal is a verdict on the job's memory.
	provenance *Provenance
}

// Error returns the reason for the refusal, and its ways out.
func (r *Refusal) Error() string { return DescribeRefusal(r.Why, r.WaysOut, WayOut.WithParameter) }

// Refusef returns a *Refusal with a formatted reason.
func Refusef(code Code, format string, args ...any) error {
	return &Refusal{Code: code, Why: fmt.Sprintf(format, args...)}
}

// IsRefusal reports whether an error is a *Refusal with one of these codes.
func IsRefusal(err error, codes ...Code) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && slices.Contains(codes, r.Code)
}

// Validate returns a *Refusal if a field of the question is invalid.
func (q Question) Validate() error {
	switch {
	case q.SeqLen < 1 || q.SeqLen > MaxSeqLen:
		return Refusef(BadQuestion, "seq_len is %d, and must be between 1 and %d", q.SeqLen, MaxSeqLen)
	case q.Batch < 1 || q.Batch > MaxBatch:
		return Refusef(BadQuestion, "batch is %d, and must be between 1 and %d", q.Batch, MaxBatch)
	case q.ChunkSize < 0:
		return Refusef(BadQuestion, "chunk_size is %d, and must be at least 0 (0 is no chunking)", q.ChunkSize)
	case q.Margin != nil && (*q.Margin < 0 || *q.Margin > mostMargin):
		return Refusef(BadQuestion, "margin_bytes is %d, and must be between 0 and %d", int64(*q.Margin), int64(mostMargin))
	case q.Risk != 0 && !(q.Risk >= minRisk && q.Risk <= maxRisk):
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

// validateEnv refuses allocator settings that PyTorch would reject. It also refuses per_process_memory_fraction,
// because that setting is the very limit that we recommend.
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

// LimitsProcess reports whether the limit counts all GPU memory of the process, and not only PyTorch's allocator.
func (q Question) LimitsProcess() bool { return q.Kind != proto.QuotaAllocator }

// Job is a question together with the inputs that one process works through.
type Job struct {
	Question
	// Lengths lists the sequence lengths of the inputs. It is nil if the process handles a single input.
	Lengths Lengths
	Loop    Loop
	// SkipNoRetry leaves out the no-retry quota of many inputs, which takes as long to find as all the rest.
	SkipNoRetry bool
}

// BeforeTorch210 reports whether a version of torch is known and older than 2.10. That release added PYTORCH_ALLOC_CONF
// and the setting for a memory fraction.
func BeforeTorch210(version string) bool {
	return allocator.TorchBefore(version, 2, 10)
}

// CheckSettings returns an error if PYTORCH_CUDA_ALLOC_CONF or PYTORCH_ALLOC_CONF has an option that the job's torch
// version does not know yet.
func CheckSettings(vars map[string]string, torch string) error {
	env := map[string]string{allocator.EnvConf: cmp.Or(vars[allocator.EnvConf], vars[allocator.EnvConfNew])}
	_, errAny := allocator.ReadEnv(env, "") // an error that every torch version gives is left to the caller
	if _, err := allocator.ReadEnv(env, torch); err != nil && errAny == nil {
		return err
	}
	return nil
}

// RefuseSettings turns an error from parsing allocator settings into a *Refusal if torch would not start with them. It
// returns nil for valid settings that we cannot simulate, since real runs may have measured them.
func RefuseSettings(err error) error {
	var unsupported *allocator.UnsupportedEnvError
	if err == nil || errors.Is(err, allocator.ErrBackend) || errors.As(err, &unsupported) {
		return nil
	}
	return Refusef(BadQuestion, "env: %v", err)
}
