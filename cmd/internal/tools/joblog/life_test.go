package joblog

import (
	"fmt"
	"strings"
	"testing"
)

// rankedOOM is the end of one process of a job, which names itself and its card.
func rankedOOM(rank, gib int) string {
	text := tracebackHead + strings.ReplaceAll(sentenceOf(gib), "GPU 0", fmt.Sprint("GPU ", rank)) + "\n"
	prefix := fmt.Sprintf("[rank%d]: ", rank)
	return prefix + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n"+prefix) + "\n"
}

const recovery = "skipping this batch\nstep 7\nstep 8\nstep 9\n"

// TestReadLogEndedLater: a refusal that the run recovered from is not blamed for its end.
func TestReadLogEndedLater(t *testing.T) {
	for _, c := range []struct {
		end          string
		sized        bool
		lived, ended int
	}{
		{"RuntimeError: CUDA error: out of memory", false, 1, 0},
		{"ValueError: the loss is nan", true, 0, 6},
		{sentenceOf(2), true, 0, 0},
	} {
		l := readLog(t, sentenceOf(2)+"\n"+recovery+tracebackHead+c.end)
		if (l.Reading.Tried != nil) != c.sized || l.LivedThrough != c.lived || l.EndedLater != c.ended {
			t.Errorf("%.40s: %+v", c.end, l)
		}
	}
}

// TestReadLogOfRanks: of the processes of a job the first that was refused counts,
// with labels and without; one that is refused a second time lived through the first.
func TestReadLogOfRanks(t *testing.T) {
	plain := func(text string) string {
		for i := range 10 {
			text = strings.ReplaceAll(text, fmt.Sprintf("[rank%d]: ", i), "")
		}
		return text
	}
	all := rankedOOM(3, 1) + rankedOOM(0, 2) + rankedOOM(1, 4) + rankedOOM(2, 8)
	for _, c := range []struct {
		name, text                 string
		tried, refusals, processes int
	}{
		{"four ranks", all, 1, 4, 4},
		{"four cards without labels", plain(all), 1, 4, 4},
		{"a second round", rankedOOM(0, 1) + rankedOOM(1, 2) + "retrying with half the batch\n" + rankedOOM(1, 4) + rankedOOM(0, 8), 4, 4, 2},
		{"a rank that says it twice", all + rankedOOM(1, 4), 1, 4, 4},
		{"the launcher's summary", all + plain(all), 1, 4, 4},
		{"workers that each see GPU 0", "(Actor pid=71) " + sentenceOf(1) + "\n(Actor pid=72, ip=10.0.0.2) " + sentenceOf(2), 1, 2, 2},
		{"another rank after a recovery", rankedOOM(0, 1) + recovery + rankedOOM(1, 2), 2, 2, 1},
		{"progress bars of ranks that end", rankedOOM(0, 1) + strings.Repeat(" 0%| | 0/9\n", 4) + rankedOOM(1, 2), 1, 2, 2},
		{"cleaning up", rankedOOM(0, 4) + "Exception ignored in atexit callback\n" + rankedOOM(0, 1), 4, 1, 1},
		{"cleaning up after more steps", rankedOOM(0, 4) + recovery + "Exception ignored in atexit callback\n" + rankedOOM(0, 1), 1, 2, 1},
		{"much later", rankedOOM(0, 1) + strings.Repeat("epoch 3 of 9\n", apart) + rankedOOM(1, 2), 2, 2, 1},
	} {
		l := readLog(t, c.text)
		if l.Reading.Tried == nil || int64(*l.Reading.Tried) != int64(c.tried)<<30 || l.Refusals != c.refusals || l.Processes != c.processes {
			t.Errorf("%s: %s, %d refusals, %d processes", c.name, show(l.Reading), l.Refusals, l.Processes)
		}
	}
}

// TestReadLogWentOn: a refusal that the run lived through is told from one that
// ended it.
func TestReadLogWentOn(t *testing.T) {
	caught := "WARNING: ran out of memory, skipping batch\n"
	for _, c := range []struct {
		name, text string
		line       int
	}{
		{"caught, then steps", "epoch 1\n" + caught + "epoch 2\nepoch 3\n", 4},
		{"caught at the end", "epoch 1\n" + caught, 0},
		{"a server that helps itself", "allocating 900.00 MiB on device 0: cudaMalloc failed: out of memory\ncompute buffer allocation failed, retrying without pipeline parallelism\nload_model: initializing, n_slots = 1\n", 3},
		{"a logged traceback, then training", tracebackHead + sentenceOf(2) + "\nstep 10 loss 1\nstep 11 loss 1\nstep 12 loss 1\n", 5},
		{"steps before only", "step 1\nstep 2\nstep 3\n" + tracebackHead + sentenceOf(2) + "\n", 0},
		{"steps, then the end", sentenceOf(2) + "\nretrying\nstep 1\nstep 2\nstep 3\nsrun: job aborted\n", 0},
		{"no refusal", "the allocator is native\nretrying the download\nstep 1\nstep 2\nstep 3\n", 0},
	} {
		if l := readLog(t, c.text); l.WentOn != c.line {
			t.Errorf("%s: went on in line %d, want %d (%s in line %d)", c.name, l.WentOn, c.line, l.Reading.Kind, l.Line)
		}
	}
}
