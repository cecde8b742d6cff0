package remedy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// change is one thing that a user can do to save memory, with the Python code and the fleetctl flags for it.
type change struct {
	name, python, flags string
	edit                func(*answer.Job)
}

func apply(j answer.Job, changes ...change) answer.Job {
	j.Env, j.Params = maps.Collect(maps.All(j.Env)), maps.Collect(maps.All(j.Params)) // copies that are never nil
	counted := j.Loop.MaxTokens > 0 || j.Loop.KeepResults > 1
	for _, c := range changes {
		c.edit(&j)
	}
	if j.Loop.MaxTokens == 0 && j.Loop.KeepResults <= 1 && counted {
		j.Loop.Counts = nil // fleetctl sends no input counts for such a job, and must get the same result
	}
	return j
}

func useChunks(workload string, size int) change {
	return change{fmt.Sprintf("chunks of %d", size), esmfold.SetChunkSize(workload, size), fmt.Sprintf("--chunk-size %d", size), func(j *answer.Job) { j.ChunkSize = size }}
}

func emptyCache(now answer.Loop) change {
	edit := func(j *answer.Job) { j.Loop.EmptyCache, j.Loop.KeepResults = true, 0 }
	if now.KeepResults > 0 {
		return change{"results kept on the CPU", "after each input, before you store it: output = {k: v.cpu() for k, v in output.items()}; torch.cuda.empty_cache()", "--keep-results 0 --empty-cache", edit}
	}
	return change{"an emptied cache", "after each input: del output; torch.cuda.empty_cache()", "--empty-cache", edit}
}

const expandableSegments = "expandable segments"

// expandSegments returns the change that turns on expandable segments. It returns none if the job's torch lacks that
// option, if the job already sets it, or if the job uses both names of the allocator's environment variable.
func expandSegments(j answer.Job) []change {
	name := allocator.EnvConf
	_, hasOld := j.Env[name]
	_, hasNew := j.Env[allocator.EnvConfNew]
	if hasNew {
		name = allocator.EnvConfNew
	}
	if allocator.TorchBefore(j.Torch, 2, 1) || hasOld && hasNew || strings.Contains(j.Env[name], "expandable_segments") {
		return nil
	}
	value := strings.TrimLeft(strings.TrimRight(strings.ReplaceAll(j.Env[name], " ", ""), ",")+",expandable_segments:True", ",")
	return []change{{expandableSegments, "", "--env " + name + "=" + value, func(j *answer.Job) { j.Env[name] = value }}}
}

// halveBatches returns changes that halve the batch size again and again, largest batch first, stopping above 1.
func halveBatches(j answer.Job) (out []change) {
	for batch := j.Batch / 2; batch > 1; batch /= 2 {
		out = append(out, change{fmt.Sprintf("batch %d", batch), "", fmt.Sprintf("--batch %d", batch), func(j *answer.Job) { j.Batch = batch }})
	}
	for tokens := j.Loop.MaxTokens / 2; tokens >= 512 && len(out) < 2; tokens /= 2 { // at most two, since each takes seconds to replay
		out = append(out, change{fmt.Sprintf("%d tokens per batch", tokens), "", fmt.Sprintf("--max-tokens-per-batch %d", tokens), func(j *answer.Job) { j.Loop.MaxTokens = tokens }})
	}
	return out
}

// listRemedies returns the memory-saving changes to try, fastest first: single changes, and combinations of several.
// Each inner slice holds the changes of one suggestion.
func (a Finder) listRemedies(j answer.Job, asked answer.Asked) (single, combined [][]change) {
	var free, chunks, last []change
	if esmfold.LoadModeOf(asked) > 0 {
		halve := a.switchLoading(j, esmfold.LoadModes()[0], asked)
		halve.python = "in place of your .cuda(): " + halve.python // after .cuda(), the model would be halved on the GPU
		free = append(free, halve)
	}
	if j.Loop.MaxTokens > 0 {
		last = append(last, change{"one input at a time", "", "--max-tokens-per-batch 0 --order shortest-first", func(j *answer.Job) { j.Loop.MaxTokens, j.Loop.Order = 0, answer.ShortestFirst }})
	}
	// Users of the esm-fold command, which batches by tokens, cannot add empty_cache(), so do not suggest that to them.
	if j.Lengths != nil && (j.Loop.KeepResults > 0 || !j.Loop.EmptyCache && j.Loop.MaxTokens == 0) {
		free = append(free, emptyCache(j.Loop))
	}
	for _, size := range []int{128, 64} {
		if j.ChunkSize == 0 || j.ChunkSize > size {
			chunks = append(chunks, useChunks(j.Workload, size))
		}
	}
	if j.Batch > 1 {
		last = append(last, change{"batch 1", "", "--batch 1", func(j *answer.Job) { j.Batch = 1 }})
	}
	expand := expandSegments(j)
	for _, c := range slices.Concat(free, expand, chunks, halveBatches(j), last) {
		// With many inputs, suggest empty_cache() along with chunking: that needs less memory and is faster to simulate.
		if changed := apply(j, c); changed.ChunkSize != j.ChunkSize && apply(j, free...).Loop.EmptyCache != j.Loop.EmptyCache {
			single = append(single, []change{c, emptyCache(j.Loop)})
		} else {
			single = append(single, []change{c})
		}
	}
	smallest := chunks[max(0, len(chunks)-1):]
	combined = [][]change{free, slices.Concat(chunks[:min(1, len(chunks))], free), slices.Concat(smallest, free),
		slices.Concat(smallest, free, expand), slices.Concat(smallest, free, expand, last)}
	combined = slices.DeleteFunc(combined, func(c []change) bool { return len(c) < 2 })
	return single, slices.CompactFunc(combined, func(a, b []change) bool { return describeChanges(a) == describeChanges(b) })
}

// describeChanges joins the names, Python code and flags of several changes. The caller fills in the memory amounts.
func describeChanges(changes []change) answer.Alternative {
	names := lists.Map(changes, func(c change) string { return c.name })
	flags := lists.Map(changes, func(c change) string { return c.flags })
	python := lists.Keep(lists.Map(changes, func(c change) string { return c.python }), func(code string) bool { return code != "" })
	return answer.Alternative{Change: strings.Join(names, " and "), Python: strings.Join(python, "; "), Flags: strings.Join(flags, " ")}
}
