package quota

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
)

// Job is a question with its inputs.
type Job struct {
	Question
	// Lengths is nil for one input in a process of its own.
	Lengths Lengths
	Loop    Loop
}

// change is one thing that a user can do differently.
type change struct {
	name, python, flags string
	apply               func(*Job)
}

// with returns a changed copy of the job.
func (j Job) with(changes ...change) Job {
	env, params := map[string]string{}, map[string]string{}
	maps.Copy(env, j.Env)
	maps.Copy(params, j.Params)
	j.Env, j.Params = env, params
	counted := j.Loop.MaxTokens > 0 || j.Loop.KeepResults > 1
	for _, c := range changes {
		c.apply(&j)
	}
	if j.Loop.MaxTokens == 0 && j.Loop.KeepResults <= 1 && counted {
		j.Loop.Counts = nil // as when the changed job is asked about with its file
	}
	return j
}

// switchLoading returns the change to another way of loading. A fleet may have swept its
// 16-bit model as bfloat16 only, which takes the same memory as float16.
func (a remedyFinder) switchLoading(j Job, m loadMode, now Asked) change {
	if m.stem == "float16" && !a.Carried {
		other := m
		other.stem = "bfloat16"
		swept := func(m loadMode) bool {
			_, err := a.scopeOf(j.with(loadAs(m, now)).Question)
			return err == nil
		}
		if !swept(m) && swept(other) {
			m = other
		}
	}
	return loadAs(m, now)
}

func loadAs(m loadMode, now Asked) change {
	flags := "--param stem=" + m.stem
	if m.convert == "gpu" || now.Params["convert"] == "gpu" {
		flags += " --param convert=" + m.convert
	}
	return change{m.name, m.Python, flags, func(j *Job) { j.Params["stem"], j.Params["convert"] = m.stem, m.convert }}
}

func useChunks(workload string, size int) change {
	return change{fmt.Sprintf("chunks of %d", size), setChunkSize(workload, size), fmt.Sprintf("--chunk-size %d", size), func(j *Job) { j.ChunkSize = size }}
}

func emptyCache(now Loop) change {
	apply := func(j *Job) { j.Loop.EmptyCache, j.Loop.KeepResults = true, 0 }
	if now.KeepResults > 0 {
		return change{"results kept on the CPU", "after each input, before you store it: output = {k: v.cpu() for k, v in output.items()}; torch.cuda.empty_cache()", "--keep-results 0 --empty-cache", apply}
	}
	return change{"an emptied cache", "after each input: del output; torch.cuda.empty_cache()", "--empty-cache", apply}
}

const expandableSegments = "expandable segments"

// expandSegments returns false if the job's torch lacks the option, if the job sets it
// itself, or if it has settings under both names of the variable.
func expandSegments(j Job) (change, bool) {
	name := allocator.EnvConf
	_, hasOld := j.Env[name]
	_, hasNew := j.Env[allocator.EnvConfNew]
	if hasNew {
		name = allocator.EnvConfNew
	}
	value := strings.TrimLeft(strings.TrimRight(strings.ReplaceAll(j.Env[name], " ", ""), ",")+",expandable_segments:True", ",")
	return change{expandableSegments, "", "--env " + name + "=" + value, func(j *Job) { j.Env[name] = value }},
		!allocator.TorchBefore(j.Torch, 2, 1) && !(hasOld && hasNew) && !strings.Contains(j.Env[name], "expandable_segments")
}

// halveBatches returns smaller batches, the largest first, but not single inputs.
func halveBatches(j Job) (out []change) {
	for batch := j.Batch / 2; batch > 1; batch /= 2 {
		out = append(out, change{fmt.Sprintf("batch %d", batch), "", fmt.Sprintf("--batch %d", batch), func(j *Job) { j.Batch = batch }})
	}
	for tokens := j.Loop.MaxTokens / 2; tokens >= 512 && len(out) < 2; tokens /= 2 { // each takes seconds to replay
		out = append(out, change{fmt.Sprintf("%d tokens per batch", tokens), "", fmt.Sprintf("--max-tokens-per-batch %d", tokens), func(j *Job) { j.Loop.MaxTokens = tokens }})
	}
	return out
}

// listRemedies returns what to try, cheapest in time first: single changes, then several
// together. Each list of changes is one remedy.
func (a remedyFinder) listRemedies(j Job, asked Asked) (single, combined [][]change) {
	var free, chunks, last []change
	if loadModeOf(asked) > 0 {
		halve := a.switchLoading(j, loadModes()[0], asked)
		halve.python = "in place of your .cuda(): " + halve.python // below it, the model would be halved on the GPU
		free = append(free, halve)
	}
	if j.Loop.MaxTokens > 0 {
		last = append(last, change{"one input at a time", "", "--max-tokens-per-batch 0 --order shortest-first", func(j *Job) { j.Loop.MaxTokens, j.Loop.Order = 0, ShortestFirst }})
	}
	// esm-fold has flags and no place for a line of Python, but it keeps no results either.
	if j.Lengths != nil && (j.Loop.KeepResults > 0 || !j.Loop.EmptyCache && j.Loop.MaxTokens == 0) {
		free = append(free, emptyCache(j.Loop))
	}
	for _, size := range []int{128, 64} {
		if j.ChunkSize == 0 || j.ChunkSize > size {
			chunks = append(chunks, useChunks(j.Workload, size))
		}
	}
	if j.Batch > 1 {
		last = append(last, change{"batch 1", "", "--batch 1", func(j *Job) { j.Batch = 1 }})
	}
	var expand []change
	if c, ok := expandSegments(j); ok {
		expand = append(expand, c)
	}
	for _, c := range slices.Concat(free, expand, chunks, halveBatches(j), last) {
		// A loop in chunks needs less, and is replayed much faster, if it empties its cache too.
		if changed := j.with(c); changed.ChunkSize != j.ChunkSize && j.with(free...).Loop.EmptyCache != j.Loop.EmptyCache {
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

// describeChanges returns an Alternative without numbers.
func describeChanges(changes []change) Alternative {
	var names, python, flags []string
	for _, c := range changes {
		if names, flags = append(names, c.name), append(flags, c.flags); c.python != "" {
			python = append(python, c.python)
		}
	}
	return Alternative{Change: strings.Join(names, " and "), Python: strings.Join(python, "; "), Flags: strings.Join(flags, " ")}
}
