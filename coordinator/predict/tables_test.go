package predict

import (
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

var (
	tableSeed   = flag.Uint64("seed", 1, "the seed of the sweeps that are drawn from the tables of boundaries")
	tableSweeps = flag.Int("sweeps", 6, "how many sweeps are drawn from each table")
)

// table holds a job's boundaries at every length from the shortest on, by batch size.
type table struct {
	shortest int
	rows     map[int][]proto.Bytes
}

func readTable(t *testing.T, job string, chunk, shortest int) table {
	text, err := os.ReadFile("../internal/formulas/envelope/testdata/" + job + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[int][]proto.Bytes{}
	for line := range strings.Lines(string(text)) {
		var numbers []proto.Bytes
		for field := range strings.FieldsSeq(line) {
			n, _ := strconv.Atoi(field)
			numbers = append(numbers, proto.Bytes(n)*proto.MiB)
		}
		if numbers[0] == proto.Bytes(chunk)*proto.MiB {
			rows[int(numbers[1]/proto.MiB)] = numbers[2:]
		}
	}
	return table{shortest, rows}
}

func (tb table) need(seqLen, batch int) proto.Bytes { return tb.rows[batch][seqLen-tb.shortest] }

// drawSweep returns up to five lengths at up to three batch sizes. Some sweeps have round lengths, and some lack cells.
func (tb table) drawSweep(random *rand.Rand) map[envelope.Size]proto.Bytes {
	batches := slices.Sorted(maps.Keys(tb.rows))
	random.Shuffle(len(batches), func(i, j int) { batches[i], batches[j] = batches[j], batches[i] })
	batches = batches[:1+random.IntN(3)]
	cells, round, ragged := map[envelope.Size]proto.Bytes{}, 1+63*random.IntN(2), random.IntN(3) == 0
	for range 1 + random.IntN(5) {
		length := tb.shortest + random.IntN(len(tb.rows[batches[0]]))/round*round
		for i, batch := range batches {
			if i == 0 || !ragged || random.IntN(2) == 0 {
				cells[envelope.Size{SeqLen: length, Batch: batch}] = tb.need(length, batch)
			}
		}
	}
	return cells
}

// In chunks at batch 8, length 320 needs a tenth more than 321.
func TestBuiltInModelAnswersBelowTheSweptRange(t *testing.T) {
	tb, swept := readTable(t, "esmfold", 64, 128), map[envelope.Size]proto.Bytes{}
	swept[envelope.Size{SeqLen: 321, Batch: 8}] = tb.need(321, 8)
	cell := proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold, Params: workloads.Defaults(workloads.ESMFold)}, ChunkSize: 64}
	_, fleet := fitBoundaries(t, newBench(t).predictor(), cell, swept, 0)
	r, err := fleet.Recommend(answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold, ChunkSize: 64},
		SeqLen: 320, Batch: 8, Kind: proto.QuotaAllocator})
	isOwn := r.Boundary == tb.need(320, 8) && r.Boundary >= tb.need(321, 8)*105/100
	if err != nil || !isOwn || r.UpperBound {
		t.Errorf("a boundary of %s from %s, want %s: %v", r.Boundary, r.Basis, tb.need(320, 8), err)
	}
}

// The job needs what the table says of the small GPT, and goes through the real planner and its check runs.
func TestLengthsBelowASingleSweptOneFit(t *testing.T) {
	tb := readTable(t, "gpt", 0, 128)
	j := job(func(l, b int) int { return int(tb.need(l, b)/proto.MiB) - 200 - (l*b+1)/2*2 })
	for _, length := range []int{256, 384, 512, 640, 768, 896, 1024} {
		f := fleetOf(t, j)
		f.hasGuesses = true // its buffer comes from a table
		f.sweep("s", checks(24), length)
		for _, batch := range []int{2, 4} {
			for l := 128; l < length; l++ {
				if limit := f.quota(l, batch); !j.fits(l, batch, limit) {
					t.Errorf("swept %d: length %d at batch %d gets %s, and needs %s", length, l, batch, limit, tb.need(l, batch))
				}
			}
		}
	}
}
