package toyfleet

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var noisySweeps = flag.Int("noisy.n", 6, "how often each job with random inputs is swept with each matrix")

// randomInput is a job whose runs each draw one of some inputs. The last is the largest.
type randomInput struct {
	name    string
	choices int
	reshape func(size facts.Size, choice int) (facts.Size, proto.Bytes)
	// unseen is the chance that the three runs of a cell all draw the same input, and not the largest. No fleet can
	// tell such a job from a steady one.
	unseen float64
	draw   func(choices int) int
}

func (job randomInput) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	return job.reshape(size, job.draw(job.choices))
}

func drawsBatch(name string, unseen float64, batches ...int) randomInput {
	reshape := func(size facts.Size, choice int) (facts.Size, proto.Bytes) {
		size.Batch *= batches[choice]
		return size, 0
	}
	return randomInput{name: name, choices: len(batches), reshape: reshape, unseen: unseen}
}

func cropInput(size facts.Size, choice int) (facts.Size, proto.Bytes) {
	percent := 70 + choice
	size.SeqLen = 4 * size.SeqLen * percent / 100
	return size, 0
}

// padToLongest draws from a long tail: half of the runs reach less than a third of the length, and one in 25 all of it.
func padToLongest(size facts.Size, choice int) (facts.Size, proto.Bytes) {
	rarity := -math.Log(1 - float64(choice)/100)
	share := min(1, 0.15+0.26*rarity)
	size.SeqLen = max(1, int(share*float64(16*size.SeqLen)))
	return size, 0
}

func holdBuffer(size facts.Size, choice int) (facts.Size, proto.Bytes) {
	return size, proto.Bytes(choice) * 2 * proto.MiB
}

var randomInputs = []randomInput{
	{name: "holds up to 200 MiB more", choices: 101, reshape: holdBuffer},
	{name: "crops its input by up to 30 %", choices: 31, reshape: cropInput},
	{name: "pads to its longest sample", choices: 100, reshape: padToLongest},
	drawsBatch("draws a batch of 10 to 16", 6.0/343, 10, 11, 12, 13, 14, 15, 16),
	drawsBatch("draws a batch of 10 or 16", 1.0/8, 10, 16),
	drawsBatch("draws 16 in one run of four", 27.0/64, 10, 10, 10, 16),
}

var noisyMatrices = []Matrix{
	{Name: "one-size", Axes: "seq_len: 40", Search: uncheckedSearch},
	{Name: "far-apart", Axes: "seq_len: [2, 40]", Search: uncheckedSearch},
	{Name: "checked", Axes: "seq_len: [10, 20, 40]"},
	{Name: "bisected", Axes: "seq_len: [10, 40]", Search: "strategy: bisect, " + uncheckedSearch},
	{Name: "process", Axes: "seq_len: [10, 40]", Search: uncheckedSearch, More: "quota: {kind: process}\n"},
}

// listTrustedCaps returns the quota and the formula's value for a length, as far as they are trusted.
func (r *Rig) listTrustedCaps(length int) (caps []proto.Bytes) {
	size := facts.Size{SeqLen: length, Batch: 1}
	answers := r.ToyAnswers()
	if a, err := answers.Quota(sim.Driver, size); err == nil && a.Trusted {
		caps = append(caps, a.AllocatorCap)
	}
	if piece, hasPiece := PieceAt(answers.Caps(sim.Driver), size); hasPiece && *piece.Trusted {
		caps = append(caps, piece.Bytes(length, 1))
	}
	return caps
}

// hasTooLowCap reports whether the job runs out of memory under a trusted cap at one of some lengths, if it holds
// this much noise.
func (r *Rig) hasTooLowCap(lengths []int, noise proto.Bytes) bool {
	for _, length := range lengths {
		for _, limit := range r.listTrustedCaps(length) {
			cell := proto.Cell{SeqLen: length, Batch: 1}
			under := allocator.Limit{Cap: int64(limit), Device: int64(r.GPUs[0].Total())}
			passes, err := r.Toy.Passes(cell, noise, under)
			r.Must(err)
			if !passes {
				return true
			}
		}
	}
	return false
}

// sweepRandomInput returns a fleet that has swept a job, which from then on takes its largest input.
func sweepRandomInput(t *testing.T, job randomInput, matrix Matrix, seed uint64) *Rig {
	r := NewToyRig(t, sim.Driver)
	job.draw = rand.New(rand.NewPCG(seed, 0)).IntN
	r.Toy.Shape = job
	r.SweepToy(matrix)
	r.RestLong()
	job.draw = func(choices int) int { return choices - 1 }
	r.Toy.Shape = job
	return r
}

// noisyTally adds up the sweeps of one job.
type noisyTally struct{ sweeps, trusted, tooLow, runs int }

func (n *noisyTally) add(r *Rig) {
	a := r.askToy(sim.Driver, 40)
	if !a.Trusted && !a.WarningList().Has(warning.VariesWidely) {
		r.T.Fatalf("after sweep %d, the largest size has the warnings %q", n.sweeps, a.Warnings())
	}
	if a.Trusted {
		n.trusted++
	}
	n.sweeps++
	n.runs += len(r.Toy.Runs)
	if r.hasTooLowCap([]int{10, 15, 20, 33, 38, 40}, 0) {
		n.tooLow++
	}
}

// A sample can be unlucky in other ways too, as when its runs differ by less than the tolerance.
const mostOtherMisses = 0.04

func TestTrustedCapsHoldTheLargestRandomInput(t *testing.T) {
	for number, job := range randomInputs {
		t.Run(job.name, func(t *testing.T) {
			t.Parallel()
			var n noisyTally
			for _, matrix := range slices.Repeat(noisyMatrices, *noisySweeps) {
				n.add(sweepRandomInput(t, job, matrix, uint64(number<<32+n.sweeps)))
			}
			sweeps := float64(n.sweeps)
			t.Logf("simulated: a job that %s: %d sweeps, %d trusted, %d too low, %.0f runs each",
				job.name, n.sweeps, n.trusted, n.tooLow, float64(n.runs)/sweeps)
			if float64(n.tooLow)/sweeps > job.unseen+mostOtherMisses {
				t.Errorf("%d of %d sweeps gave a trusted cap that is too low", n.tooLow, n.sweeps)
			}
		})
	}
}

// The swept lengths are multiples of 8, so only check runs can show the padding. It costs about as much as the margin
// for noise.
func TestPaddingAndTheLargestRandomInput(t *testing.T) {
	t.Parallel()
	sweeps := len(noisyMatrices) * *noisySweeps
	tooLow := 0
	for seed := range uint64(sweeps) {
		r := NewJumpRig(t, Jump{Kind: PadsToMultiple, At: 8})
		random := rand.New(rand.NewPCG(seed, 0))
		r.Toy.Noise = func() proto.Bytes { return proto.Bytes(random.IntN(31)) * MostNoise / 30 }
		r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: [32, 80]", Search: "checks: 4"})
		r.RestLong()
		if r.hasTooLowCap([]int{33, 41, 49, 57, 65, 73}, MostNoise) {
			tooLow++
		}
	}
	t.Logf("simulated: a job that pads its length and is noisy: %d sweeps, %d too low", sweeps, tooLow)
	if float64(tooLow)/float64(sweeps) > mostOtherMisses {
		t.Errorf("%d of %d sweeps gave a trusted cap that is too low", tooLow, sweeps)
	}
}

func (r *Rig) countRecordings(length int) int {
	isRecording := func(run *Run) bool { return run.Kind == proto.TaskRecord && run.Cell.SeqLen == length }
	return len(lists.Keep(r.Toy.Runs, isRecording))
}

// alternate returns noise that every second run holds.
func (r *Rig) alternate(noise proto.Bytes) func() proto.Bytes {
	return func() proto.Bytes { return proto.Bytes(len(r.Toy.Runs)%2) * noise }
}

func TestASteadyJobIsRecordedOnce(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: [32, 64]", Search: uncheckedSearch})
	if got := []int{r.countRecordings(32), r.countRecordings(64)}; !slices.Equal(got, []int{1, 1}) {
		t.Errorf("its cells were recorded %v times", got)
	}
}

func TestANoisyCellIsTrustedOnlyAfterItsRecordings(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = r.alternate(100 * proto.MiB)
	r.SubmitToy(Matrix{Name: "rig", Axes: "seq_len: 64", Search: uncheckedSearch})
	for r.Step() {
		if made := r.countRecordings(64); made < facts.RecordingsOfNoise && len(r.listTrustedCaps(64)) > 0 {
			t.Fatalf("the quota is trusted after %d recordings", made)
		}
	}
	if made := r.countRecordings(64); made != facts.RecordingsOfNoise || len(r.listTrustedCaps(64)) == 0 {
		t.Errorf("after %d recordings, the trusted caps are %v", made, r.listTrustedCaps(64))
	}
}

func TestANoisyCellFailsIfItCannotBeRecordedAgain(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = r.alternate(100 * proto.MiB)
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Kind == proto.TaskRecord && task.Attempt > 1 {
			Crash(task, result)
		}
	}
	r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: 64", Search: uncheckedSearch})
	for _, record := range r.Replica.View().Records.All() {
		if record.State() != proto.CellFailed || !strings.Contains(record.Settled.Reason, "differs from run to run") {
			t.Errorf("the cell has settled as %+v", record.Settled)
		}
	}
	if caps := r.listTrustedCaps(64); len(caps) > 0 || r.countRecordings(64) != 4 {
		t.Errorf("after %d tries to record it, the trusted caps are %v", r.countRecordings(64), caps)
	}
}

func TestTheLargestSizeIsRecordedAgainIfAnotherVaries(t *testing.T) {
	small := Matrix{Name: "small", Axes: "seq_len: 32", Search: uncheckedSearch}
	large := Matrix{Name: "large", Axes: "seq_len: [48, 64]", Search: uncertifiedSearch}
	for name, matrices := range map[string][]Matrix{"before": {small, large}, "later": {large, small}} {
		t.Run(name, func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			random := rand.New(rand.NewPCG(1, 0))
			r.Toy.Noise = func() proto.Bytes { return proto.Bytes(random.IntN(30)) * 2 * proto.MiB }
			for _, matrix := range matrices {
				r.SweepToy(matrix)
			}
			r.RestLong()
			if got := []int{r.countRecordings(48), r.countRecordings(64)}; !slices.Equal(got, []int{1, 12}) {
				t.Errorf("the larger sizes were recorded %v times", got)
			}
		})
	}
}

func TestACellsFurtherRecordingsDoNotRetireItsFirst(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = func() proto.Bytes {
		if len(r.Toy.Runs) == 0 {
			return 300 * proto.MiB
		}
		return 0
	}
	r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: [32, 48, 64]", Search: uncheckedSearch})
	high := r.Toy.Runs[0]
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: high.Cell.SeqLen, Batch: 1})
	r.Must(err)
	if a.Boundary < high.Tensors {
		t.Errorf("the boundary is %s, but a run took %s", a.Boundary, high.Tensors)
	}
}

func TestAJobThatVariesWidelyIsTrustedOnceItTakesItsLargestInput(t *testing.T) {
	matrix := Matrix{Name: "rig", Axes: "seq_len: [32, 48, 64]"}
	r := NewToyRig(t, sim.Driver)
	random := rand.New(rand.NewPCG(1, 0))
	const most = 800
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(random.IntN(most)) * proto.MiB }
	r.SweepToy(matrix)
	r.RestLong()
	for _, length := range []int{32, 50, 64} {
		said := r.askToy(sim.Driver, length).WarningList()
		if caps := r.listTrustedCaps(length); len(caps) > 0 || !said.Has(warning.VariesWidely) {
			t.Errorf("length %d has the trusted caps %v, and the warnings %q", length, caps, said.Messages())
		}
	}

	r.Toy.Noise = nil
	r.Toy.Weights += most * proto.MiB
	matrix.Remeasure = true
	r.SweepToy(matrix)
	r.RestLong()
	r.WantTrusted("after the job was changed", LengthsBetween(32, 64, 8))
}

func TestLargeWeightsDoNotHideThatAJobVariesWidely(t *testing.T) {
	for noise, isWide := range map[proto.Bytes]bool{60 * proto.MiB: false, 160 * proto.MiB: true} {
		r := NewToyRig(t, sim.Driver)
		r.Toy.Weights = 8 * proto.GiB
		r.Toy.CountWeights = func(meters *proto.Meters, weights proto.Bytes) { meters.Weights = &weights }
		r.Toy.Noise = r.alternate(noise)
		r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: 64", Search: uncheckedSearch})
		if a := r.askToy(sim.Driver, 64); a.WarningList().Has(warning.VariesWidely) != isWide {
			t.Errorf("with %s of noise, the quota has the warnings %q", noise, a.Warnings())
		}
	}
}

func TestTheAnswersOfANoisyJobSaySo(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = r.alternate(60 * proto.MiB)
	r.SweepToy(Matrix{Name: "rig", Axes: "seq_len: 64", Search: "strategy: bisect, " + uncheckedSearch})
	a := r.askToy(sim.Driver, 64)
	said := strings.Join(a.WarningList().Messages(), "\n")
	if !a.Trusted || !a.WarningList().Has(warning.Noisy) || strings.Contains(said, "or more is safe") {
		t.Errorf("the quota is trusted: %v, and says:\n%s", a.Trusted, said)
	}
}

func TestProgressCountsTheRecordingsOfANoisyCell(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = r.alternate(60 * proto.MiB)
	id := r.SubmitToy(Matrix{Name: "rig", Axes: "seq_len: 64", Search: uncheckedSearch})
	for r.countRecordings(64) < 2 {
		r.Step()
	}
	view := r.Replica.View()
	progress := plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], time.Time{})
	r.Settle()
	if expected := progress.Done + progress.Left; expected != len(r.Toy.Runs) {
		t.Errorf("%d runs were expected, and %d made", expected, len(r.Toy.Runs))
	}
}
