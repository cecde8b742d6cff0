package growth

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Runs report the allocated bytes, which include the ends of blocks that were too small to split. Between allocator
// settings, that moved the peaks of 87 recordings by up to 153 MiB, but never by both of these amounts.
const (
	leastExcess = 64 * proto.MiB
	// leastShare is 2 %.
	leastShare = 50
)

// noiseFactor allows for the next runs differing by more than those that have been seen.
const noiseFactor = 2

// job is what the runs of one program have shown. It takes them in the order in which they were stored.
type job struct {
	workload *workload
	// sweeps are those with cells of the job, oldest first. A run belongs to the last one before it.
	sweeps []sweep
	// current is the sweep of the last run.
	current sweep

	// weights has the lowest count from each size upwards, for each method.
	weights map[int]*ceiling
	stacks  map[stack]*tensors
	cells   map[cellKey]*cellPeaks
	// shape has the runs from before the increases too. They still show where the job's memory falls.
	shape map[stack]*tensors

	// noise is the most by which runs of one measurement have both risen and fallen during one sweep. A job that
	// changes moves only one way. rise and fall are those of the current sweep.
	noise, rise, fall peaks
}

type sweep struct {
	index uint64
	id    proto.MatrixID
}

// tensors are the peaks of a job's tensors on one stack.
type tensors struct {
	// current has the highest of each size in the current sweep.
	current map[facts.Size]proto.Bytes
	// earlier has, for each size of an earlier sweep, that sweep's highest up to the size. A job may need more at a
	// smaller size than at a larger one, so a size alone would be no limit for the smaller ones.
	earlier ceiling
	// bySize has, for each size of the earlier sweeps, the lowest of their peaks there.
	bySize map[facts.Size]earlierPeak
	// humps are the sizes that have exceeded a larger one in their own sweep. They may do so in any other.
	humps floor
}

type earlierPeak struct {
	bytes  proto.Bytes
	isHump bool
}

type cellKey struct {
	cell  proto.CellID
	stack stack
}

// cellPeaks has a cell's highest peaks in the last sweep in which it ran, and the lowest of those of all sweeps before.
type cellPeaks struct {
	sweep         sweep
	last, earlier peaks
}

func newJob(w *workload) *job {
	j := &job{workload: w, shape: map[stack]*tensors{}}
	j.forgetRuns()
	return j
}

// forgetRuns keeps only the job's noise and its shape.
func (j *job) forgetRuns() {
	j.weights = map[int]*ceiling{}
	j.stacks = map[stack]*tensors{}
	j.cells = map[cellKey]*cellPeaks{}
}

func (j *job) noteSweeps(v registry.View, ids []proto.MatrixID) {
	for _, id := range ids {
		known := v.Sweeps[id]
		if known == nil {
			continue
		}
		if at, isNoted := slices.BinarySearchFunc(j.sweeps, known.Index, compareSweep); !isNoted {
			j.sweeps = slices.Insert(j.sweeps, at, sweep{known.Index, id})
		}
	}
}

func compareSweep(s sweep, index uint64) int { return cmp.Compare(s.index, index) }

// sweepAt returns the job's last sweep before a raft index. It is zero if there is none.
func (j *job) sweepAt(index uint64) sweep {
	at, _ := slices.BinarySearchFunc(j.sweeps, index, compareSweep)
	if at == 0 {
		return sweep{}
	}
	return j.sweeps[at-1]
}

// advance ends the current sweep if a run belongs to a later one.
func (j *job) advance(s sample) {
	next := j.sweepAt(s.index)
	if next == j.current {
		return
	}
	j.current = next
	j.rise = peaks{}
	j.fall = peaks{}
	for _, t := range j.stacks {
		t.endSweep()
	}
	for _, t := range j.shape {
		t.endSweep()
	}
}

func addTensors(to map[stack]*tensors, s sample) {
	if to[s.stack] == nil {
		to[s.stack] = &tensors{current: map[facts.Size]proto.Bytes{}, bySize: map[facts.Size]earlierPeak{}}
	}
	current := to[s.stack].current
	current[s.Size] = max(current[s.Size], s.tensors)
}

func (t *tensors) endSweep() {
	sizes := slices.SortedFunc(maps.Keys(t.current), facts.Size.Compare)
	var upTo floor
	for _, size := range sizes {
		upTo.add(size, t.current[size])
	}
	var from ceiling
	for _, size := range slices.Backward(sizes) {
		peak := t.current[size]
		known := t.bySize[size]
		if larger, exists := from.at(size); exists && clearlyExceeds(peak, larger.bytes) {
			t.humps.add(size, peak)
			known.isHump = true
		}
		known.bytes = facts.Lowest(known.bytes, peak)
		t.bySize[size] = known
		from.add(size, peak)
		t.earlier.add(size, upTo.at(size))
	}
	t.current = map[facts.Size]proto.Bytes{}
}

func clearlyExceeds(peak, other proto.Bytes) bool {
	return peak > other+max(leastExcess, other/leastShare)
}

// add takes in a run that has been stored.
func (j *job) add(s sample) {
	j.advance(s)
	j.rise = j.rise.higher(s.rise)
	j.fall = j.fall.higher(s.fall)
	j.noise = j.noise.higher(peaks{min(j.rise.tensors, j.fall.tensors), min(j.rise.reserved, j.fall.reserved)})
	if s.isWhole {
		addTensors(j.shape, s)
	}
	if !s.counts || !s.isWhole {
		return
	}
	if s.weights > 0 {
		j.weights[s.method] = cmp.Or(j.weights[s.method], &ceiling{})
		j.weights[s.method].add(s.Size, s.weights)
	}
	addTensors(j.stacks, s)

	cell := j.findCell(s)
	cell.last = cell.last.higher(s.peaks)
	j.cells[cellKey{s.cell, s.stack}] = cell
}

// findCell returns the peaks of a run's cell, with those of the current sweep as the last.
func (j *job) findCell(s sample) *cellPeaks {
	cell := cmp.Or(j.cells[cellKey{s.cell, s.stack}], &cellPeaks{})
	if cell.sweep != j.current {
		*cell = cellPeaks{sweep: j.current, earlier: cell.earlier.lower(cell.last)}
	}
	return cell
}

// contradiction is by how much a run exceeds an earlier one. than is that run's peak, or 0 if the excess lies in the
// weights, and so is the same at every size.
type contradiction struct{ bytes, than proto.Bytes }

// findContradiction compares a run with those that have been added. Its bytes are 0 if there is none.
func (j *job) findContradiction(s sample) contradiction {
	j.advance(s)
	return cmp.Or(j.compareWeights(s), j.compareCell(s), j.compareSweeps(s))
}

// compareWeights leaves out smaller sizes, because buffers can grow with the length.
func (j *job) compareWeights(s sample) contradiction {
	if j.weights[s.method] == nil {
		return contradiction{}
	}
	lowest, exists := j.weights[s.method].at(s.Size)
	if !exists || s.weights <= lowest.bytes+registry.Tolerance {
		return contradiction{}
	}
	return contradiction{bytes: s.weights - lowest.bytes}
}

// compareCell holds the recording of a new measurement against the earlier sweeps' runs of the same cell. Those had the
// same settings, so the reserved peak counts too: a boundary can grow without its tensors.
func (j *job) compareCell(s sample) contradiction {
	if !s.isFirstRecording {
		return contradiction{}
	}
	earlier := j.findCell(s).earlier
	excess := s.above(earlier)
	hasMoreTensors := excess.tensors > registry.Tolerance+noiseFactor*j.noise.tensors
	reservesMore := excess.reserved > registry.Tolerance+noiseFactor*max(j.noise.tensors, j.noise.reserved)
	if !hasMoreTensors && !reservesMore {
		return contradiction{}
	}
	return contradiction{max(excess.tensors, excess.reserved), earlier.tensors}
}

// compareSweeps holds a run's tensors against those of the earlier sweeps, under any driver and allocator settings.
func (j *job) compareSweeps(s sample) contradiction {
	t := j.stacks[s.stack]
	if t == nil {
		return contradiction{}
	}
	lowest, exists := t.earlier.at(s.Size)
	shape := j.shape[s.stack]
	hump := shape.humps.at(lowest.Size)
	limit := max(lowest.bytes, hump)
	if hump > 0 { // the size may be part of it, without ever having run together with a larger one
		limit = max(limit, shape.bySize[s.Size].bytes)
	}
	least := s.tensors - noiseFactor*j.noise.tensors
	if !exists || !clearlyExceeds(least, limit) {
		return contradiction{}
	}
	jumpsBetween := func(m jumps.Map) bool {
		side, _ := m.SidesAt(jumps.Size(s.Size))
		next, _ := m.SidesAt(jumps.Size(lowest.Size))
		return side < next
	}
	mayFallBetween := hump > 0 && slices.ContainsFunc(s.listJumps(), jumpsBetween)
	if mayFallBetween && t.mayRiseTo(s.Size, least) {
		return contradiction{}
	}
	return contradiction{s.tensors - limit, limit}
}

// mayRiseTo reports whether a job whose memory falls somewhere may reach a peak on its way there. No tensor grows
// faster than the batch size and the cube of the length, so each hump and each smaller size sets a limit.
func (t *tensors) mayRiseTo(size facts.Size, peak proto.Bytes) bool {
	for from, known := range t.bySize {
		isSmaller := from.SeqLen <= size.SeqLen && from.Batch <= size.Batch
		longer := max(1, float64(size.SeqLen)/float64(from.SeqLen))
		larger := max(1, float64(size.Batch)/float64(from.Batch))
		limit := min(float64(peak), float64(known.bytes)*longer*longer*longer*larger)
		if (isSmaller || known.isHump) && clearlyExceeds(peak, proto.Bytes(limit)) {
			return false
		}
	}
	return true
}
