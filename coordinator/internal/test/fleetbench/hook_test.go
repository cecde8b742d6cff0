//go:build long

package fleetbench

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

const hookRounds = 41

// measureHook prints how long a job takes up to its first tensor, and from its last line to its end. It runs on the
// stand-in for torch, which starts in a fraction of the real one's time.
func (f *reportFleet) measureHook() {
	folder := f.b.TempDir()
	must(f.b, os.WriteFile(filepath.Join(folder, "sitecustomize.py"), []byte(recorder.CapHook()), 0o600))
	plain := []string{"PYTHONPATH=" + torchtest.StandIn(f.b), "PYTHONPYCACHEPREFIX=" + f.b.TempDir()}
	capped := recorder.CapEnviron(plain, folder, int64(proto.GiB))
	job := jobreport.Job{Cap: proto.GiB, Fleet: jobreport.Fleet{Servers: []string{f.url}},
		Question: jobreport.Question{Workload: "block:run", SeqLen: 128, Batch: 1}}
	reporting := append(slices.Clone(capped), jobreport.EnvJob+"="+job.Encode(), "OOMFLEET_TOKEN="+f.tokens[0])

	var starts, exits [3][]time.Duration
	for range hookRounds {
		for i, env := range [][]string{plain, capped, reporting} {
			start, exit := f.timeJob(env)
			starts[i] = append(starts[i], start)
			exits[i] = append(exits[i], exit)
		}
	}
	medianMS := func(times []time.Duration) float64 {
		return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1000
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "\njob\tstart ms\tratio\texit ms\tratio\t")
	for i, name := range []string{"without the hook", "with a cap", "with a cap and a report"} {
		start := medianMS(starts[i])
		exit := medianMS(exits[i])
		fmt.Fprintf(table, "%s\t%.1f\t%.2f\t%.1f\t%.2f\t\n",
			name, start, start/medianMS(starts[0]), exit, exit/medianMS(exits[0]))
	}
	must(f.b, table.Flush())
}

func (f *reportFleet) timeJob(env []string) (start, exit time.Duration) {
	const realTorchImports = "import ctypes, json, multiprocessing, urllib.request\n"
	job := exec.Command("python3", "-c", realTorchImports+"import torch; torch.hold(20); print(flush=True)")
	job.Env = env
	output, err := job.StdoutPipe()
	must(f.b, err)
	began := time.Now()
	must(f.b, job.Start())
	_, err = bufio.NewReader(output).ReadString('\n')
	must(f.b, err)
	start = time.Since(began)
	must(f.b, job.Wait())
	return start, time.Since(began) - start
}
