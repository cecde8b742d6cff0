package recording

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// loopJob is a job that calls one module.
type loopJob struct {
	job
	calls []Call
}

// forward calls the module from a line, and returns its output, which grows with the width of its input.
func (j *loopJob) forward(line int64, width int) (output uint64) {
	j.at(line, "forward", "_call_impl")
	call := callsOf(false, [2]int{4, width})[0]
	call.Position = len(j.sites)
	j.calls = append(j.calls, call)
	hidden := j.alloc(8 * proto.MiB)
	output = j.alloc(proto.Bytes(width) << 14)
	j.free(hidden)
	return output
}

// keep allocates something in the script itself.
func (j *loopJob) keep(line int64, size proto.Bytes) uint64 {
	j.at(line)
	return j.alloc(size)
}

// answer writes a reply to each prompt, and holds it until the next is written or for ever.
func (j *loopJob) answer(prompts []int, tokens int, keepsReplies bool) {
	var previous uint64
	for _, prompt := range prompts {
		for token := range tokens {
			j.free(j.forward(2, prompt+token))
			j.free(j.keep(4, 512)) // the next token
		}
		reply := j.keep(3, proto.Bytes(prompt)<<8)
		if previous != 0 && !keepsReplies {
			j.free(previous)
		}
		previous = reply
	}
}

// embed keeps some bytes for each input, and holds each output until the next.
func (j *loopJob) embed(widths []int, kept proto.Bytes) {
	var previous uint64
	for _, width := range widths {
		output := j.forward(5, width)
		if previous != 0 {
			j.free(previous)
		}
		previous = output
		j.keep(6, kept)
	}
}

// refine has an inner loop that keeps something of each step until its input is done.
func (j *loopJob) refine(inputs, steps int) {
	for range inputs {
		held := []uint64{j.keep(7, proto.MiB)}
		for range steps {
			j.free(j.forward(8, 64))
			held = append(held, j.keep(9, proto.MiB))
		}
		for _, block := range held {
			j.free(block)
		}
	}
}

func TestEachLoopIsJudgedByItself(t *testing.T) {
	tokens := func(count, prompt int) proto.Loop {
		return proto.Loop{Steps: count, Rises: true, WritesTokens: true, WithPrompt: prompt + count}
	}
	type loops = []proto.Loop

	for name, c := range map[string]struct {
		run  func(*loopJob)
		want loops
	}{
		"ever longer prompts": {
			func(j *loopJob) { j.answer([]int{40, 80, 120, 160}, 6, false) },
			loops{tokens(6, 160), {Steps: 4}},
		},
		"kept replies": {
			func(j *loopJob) { j.answer([]int{160, 80, 40}, 6, true) },
			loops{tokens(6, 160), {Steps: 3, Rises: true}},
		},
		"replies of two tokens": {
			func(j *loopJob) { j.answer([]int{40, 40, 40}, 2, false) },
			loops{tokens(2, 40), {Steps: 3}},
		},
		"a list of losses": {
			func(j *loopJob) { j.embed([]int{20, 40, 60, 80, 100}, 4) },
			nil,
		},
		"kept results of ever shorter inputs": {
			func(j *loopJob) { j.embed([]int{200, 100, 50}, 64<<10) },
			loops{{Steps: 3, Rises: true}},
		},
		"an evaluation that rises before a sample": {
			func(j *loopJob) {
				j.embed([]int{64, 64, 64, 64}, 64<<10)
				j.answer([]int{10}, 6, false)
			},
			loops{tokens(6, 10), {Steps: 4, Rises: true}, {Steps: 1}},
		},
		"an inner loop that lets go": {
			func(j *loopJob) { j.refine(3, 6) },
			loops{{Steps: 6, Rises: true}, {Steps: 3}},
		},
	} {
		j := &loopJob{job: job{table: snapshot.NewStackTable()}}
		c.run(j)
		rec, _ := j.record(t, "", allocator.Limit{})
		if got := DescribeSteps(rec, Watched{Calls: j.calls}).Loops; !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
