// Package formula fetches a memory formula from an OOMFleet coordinator and evaluates it. It imports only
// the standard library. Package coordinator/api is the client for all other routes.
//
// Start reading at Client.Fetch, then Formula.Bytes.
package formula

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// The targets that a scheduler needs. The peaks "allocated", "reserved" and "process" have no margins.
const (
	// Reserve is the GPU memory to set aside for the whole process.
	Reserve = "reserve"
	// Cap is the limit to give PyTorch's allocator within that.
	Cap = "cap"
)

// ErrOutsideDomain is returned for a length or batch size that a formula does not cover.
var ErrOutsideDomain = errors.New("outside the formula's domain")

// Group is the workload and the settings that a formula holds for.
type Group struct {
	Workload struct {
		Name   string            `json:"name"`
		Params map[string]string `json:"params,omitempty"`
	} `json:"workload"`
	GPU       string            `json:"gpu"`
	Driver    string            `json:"driver"`
	CUDA      string            `json:"cuda,omitempty"`
	Torch     string            `json:"torch,omitempty"`
	ChunkSize int               `json:"chunk_size"`
	Env       map[string]string `json:"env"`
}

// Term is one summand. BL, BL2 and BL3 are multiplied by the batch size times that power of the length.
// CL and CL2 occur only in peaks, and are multiplied by the length and its square. All others are bytes.
type Term struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// Domain has the smallest and the largest length and batch size.
type Domain struct {
	SeqLen [2]int `json:"seq_len"`
	Batch  [2]int `json:"batch"`
}

// Piece is a sum of terms and the domain in which it holds.
type Piece struct {
	Terms  []Term   `json:"terms"`
	Domain Domain   `json:"domain"`
	Notes  []string `json:"notes,omitempty"`
	// Trusted says whether a job in the domain can rely on the piece. If not, Reasons says why.
	Trusted bool     `json:"trusted"`
	Reasons []Reason `json:"reasons,omitempty"`
}

// Formula is one revision of one target of a group. It can be stored as JSON.
type Formula struct {
	Group Group `json:"group"`
	// Origin is "measured", "simulated" or "imported".
	Origin   string `json:"origin"`
	Target   string `json:"target"`
	Revision int    `json:"revision"`
	// Trusted says whether every piece is, and Reasons has those of all pieces. A peak is never trusted, and nor is an
	// estimate that was asked for.
	Trusted bool     `json:"trusted"`
	Reasons []Reason `json:"reasons,omitempty"`
	// Pieces have domains that do not overlap.
	Pieces []Piece `json:"pieces"`
	// LeftOut names the pieces that it lacks, because they are not trusted.
	LeftOut []LeftOut `json:"left_out,omitempty"`
	// Fit says where the memory goes. It is nil for a sweep of one size.
	Fit *Fit `json:"fit,omitempty"`
	// AgeSeconds is how far the coordinator may have been behind its leader when the formula was fetched.
	AgeSeconds float64 `json:"age_seconds,omitempty"`
	// TooLow is set if the formula was pinned, and one of its sizes is known to need more.
	TooLow *TooLow `json:"too_low,omitempty"`
	// NotCoveredGPUs lists the GPUs on which it may be too low, so that a scheduler can keep the job off them.
	NotCoveredGPUs []UncoveredGPU `json:"not_covered_gpus,omitempty"`
	// Warnings say why it or a piece that it lacks is not trusted, what else the fleet notes about the whole answer,
	// and whether it is a simulation that nobody asked for.
	Warnings []string `json:"warnings,omitempty"`
}

// UncoveredGPU is a GPU on which a formula may be too low.
type UncoveredGPU struct {
	Host  string `json:"host"`
	UUID  string `json:"uuid"`
	Agent string `json:"agent"`
	// Reason is a code such as "gpu_differs"; `fleetctl help answers` lists them. Later releases may add codes.
	Reason string `json:"reason"`
}

// TooLow says how much a pinned formula lacks at worst, and which revision to take instead.
type TooLow struct {
	Bytes int64 `json:"bytes"`
	// Take is 0, which asks for the newest formula, if that has no number yet.
	Take    int    `json:"take_revision"`
	Message string `json:"message"`
}

// Bytes evaluates the formula, rounded up. It fails with ErrNotForProduction where a piece was left out, and with
// ErrOutsideDomain at other sizes that it lacks. It never extrapolates.
func (f Formula) Bytes(seqLen, batch int) (int64, error) {
	var covered []string
	for _, p := range f.Pieces {
		if p.Domain.contains(seqLen, batch) {
			return sumTerms(p.Terms, float64(seqLen), float64(batch)), nil
		}
		covered = append(covered, p.Domain.describe())
	}
	for _, p := range f.LeftOut {
		if p.Domain.contains(seqLen, batch) {
			return 0, &UntrustedError{Message: describeDoubts(p.Reasons), Reasons: p.Reasons}
		}
	}
	return 0, fmt.Errorf("length %d at batch %d is %w (%s); sweep that size, or ask /v1/quota",
		seqLen, batch, ErrOutsideDomain, strings.Join(covered, ", "))
}

func (d Domain) contains(seqLen, batch int) bool {
	hasLength := seqLen >= d.SeqLen[0] && seqLen <= d.SeqLen[1]
	return hasLength && batch >= d.Batch[0] && batch <= d.Batch[1]
}

func (d Domain) describe() string {
	return fmt.Sprintf("lengths %d to %d at batches %d to %d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1])
}

func sumTerms(terms []Term, l, b float64) int64 {
	variables := map[string]float64{"BL": b * l, "BL2": b * l * l, "BL3": b * l * l * l, "CL": l, "CL2": l * l}
	sum := 0.0
	for _, t := range terms {
		x, varies := variables[t.Name]
		if !varies {
			x = 1
		}
		sum += float64(t.Value * x) // the conversion forbids a fused multiply-add, so all machines agree
	}
	return int64(math.Ceil(min(sum, 1<<62)))
}
