//go:build long

package cardmargins

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const folder = "../../../../internal/memory/workloads/"

// boundaries has, for each workload, the boundary of each run of the grid.
type boundaries map[string][]int64

// It is a benchmark only so that no run of the tests starts it. Its arguments are Pythons.
func BenchmarkCardMargins(b *testing.B) {
	if flag.NArg() == 0 {
		b.Fatal("name Pythons that have CUDA builds of torch, and transformers")
	}
	table := map[string]workloads.Allowance{}
	for _, python := range flag.Args() {
		compareCards(b, python, table)
	}
	text, err := json.MarshalIndent(table, "", "\t")
	check(b, err)
	check(b, os.WriteFile(folder+"cards.json", append(text, '\n'), 0o644))
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// compareCards raises the allowances of the table to what one release of torch needs.
func compareCards(b *testing.B, python string, table map[string]workloads.Allowance) {
	h200, err := virtualgpu.FindCard(workloads.GPU)
	check(b, err)
	usual, small := runGrid(b, python, h200), runGrid(b, python, h200, "CUBLAS_WORKSPACE_CONFIG=:4096:2:16:8")
	for i := range small[workloads.ESMFold] {
		small[workloads.ESMFold][i] = max(small[workloads.ESMFold][i], usual[workloads.ESMFold][i])
	}
	covered := boundaries{workloads.ESMFold: small[workloads.ESMFold], workloads.ESMFold2: usual[workloads.ESMFold2]}
	done := map[[3]int]boundaries{describeKind(h200): usual}
	for _, card := range virtualgpu.Cards() {
		model, _ := cards.Lookup(card.Name)
		if table[model.Name].PerMille == nil {
			context := card.Context - h200.Context
			table[model.Name] = workloads.Allowance{PerMille: map[string]int64{}, Context: context}
		}
		for _, peer := range findExtremePeers(card) {
			if done[describeKind(peer)] == nil {
				done[describeKind(peer)] = runGrid(b, python, peer)
			}
			raiseShares(table[model.Name].PerMille, done[describeKind(peer)], covered, card.Total)
		}
	}
}

// describeKind returns what PyTorch chooses kernels and sizes their buffers by.
func describeKind(c virtualgpu.Card) [3]int { return [3]int{c.Major, c.Minor, c.Processors} }

// findExtremePeers returns the cards of the same compute capability with the fewest and the most multiprocessors.
func findExtremePeers(card virtualgpu.Card) []virtualgpu.Card {
	peers := slices.DeleteFunc(virtualgpu.Cards(), func(c virtualgpu.Card) bool { return c.Major != card.Major || c.Minor != card.Minor })
	slices.SortStableFunc(peers, func(a, b virtualgpu.Card) int { return a.Processors - b.Processors })
	return []virtualgpu.Card{peers[0], peers[len(peers)-1]}
}

// raiseShares leaves out the runs that do not fit the card, whatever its allowance.
func raiseShares(perMille map[string]int64, found, covered boundaries, total proto.Bytes) {
	for workload, runs := range found {
		most := perMille[workload]
		for i, boundary := range runs {
			if base := covered[workload][i]; base <= int64(total) {
				most = max(most, (1000*(boundary-base)+base-1)/base)
			}
		}
		perMille[workload] = most
	}
}

func runGrid(b *testing.B, python string, card virtualgpu.Card, env ...string) boundaries {
	work := b.TempDir()
	gpu, err := virtualgpu.Open(b.Context(), virtualgpu.Options{Card: card, Folder: work})
	check(b, err)
	script := exec.Command(python, "-B", folder+"generate/cards.py", work)
	script.Env = gpu.Environ(append(append(os.Environ(), env...), "PYTHONPATH=../../../../agent/runner"))
	if output, err := script.CombinedOutput(); err != nil {
		b.Fatalf("%s: %v\n%s", card.Name, err, output)
	}
	found := boundaries{}
	for _, workload := range []string{workloads.ESMFold, workloads.ESMFold2} {
		lines, err := os.ReadFile(filepath.Join(work, workload+".jsonl"))
		check(b, err)
		for line := range bytes.Lines(lines) {
			var run struct {
				Torch      string
				Shape, Ops []int64
			}
			check(b, json.Unmarshal(line, &run))
			result, err := sweep(run.Ops)
			check(b, err)
			found[workload] = append(found[workload], result.Boundary)
			fmt.Printf("%s\t%v\t%s\t%s\t%v\t%d MiB\n", card.Name, env, run.Torch, workload, run.Shape, result.Boundary/int64(proto.MiB))
		}
	}
	return found
}

// sweep replays the operations of record.py: a size allocates, and -n frees the n-th latest allocation.
func sweep(ops []int64) (allocator.SweepResult, error) {
	sizes := slices.DeleteFunc(slices.Clone(ops), func(op int64) bool { return op < 0 })
	write := func(w allocator.OpWriter) {
		var blocks []int32
		for _, op := range ops {
			if op > 0 {
				blocks = append(blocks, w.Alloc(int32(len(blocks))))
			} else {
				w.Free(blocks[len(blocks)+int(op)])
			}
		}
	}
	program, err := allocator.GenerateFamily(func(_, _, _ int) (allocator.Outline, error) {
		return allocator.Outline{Sizes: sizes, Varies: make([]bool, len(sizes)), Write: write, Ops: len(ops)}, nil
	}).At(1, 1, 0)
	if err != nil {
		return allocator.SweepResult{}, err
	}
	return program.Sweep(allocator.SweepOptions{OneLayout: true})
}
