package devfleet

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/stall"
)

// reportsPerPatience makes a line about a slow start appear every 30 seconds.
const reportsPerPatience = 8

// awaitReady waits until a child is ready for the first time, and returns its address. Meanwhile it tells
// Config.Starting what the child is doing.
func (f *Fleet) awaitReady(ctx context.Context, p *process) (string, error) {
	reports := time.NewTicker(f.patience / reportsPerPatience)
	defer reports.Stop()
	for {
		select {
		case <-p.ready:
			return p.currentAddress(), nil
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case <-reports.C:
			if line := p.describeStart(); line != "" && f.cfg.Starting != nil {
				f.cfg.Starting(line)
			}
		}
	}
}

// watchStart kills a child that stalls before it is ready for the first time. Call finish once the child has ended:
// it returns why the child was killed, or nil.
func (p *process) watchStart(child *os.Process) (finish func() error) {
	began := time.Now()
	stalled, stopWatch := stall.Watch(child.Pid, p.patience)
	ended := make(chan struct{})
	var killedFor error
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer stopWatch()
		select {
		case <-p.ready:
		case <-ended:
		case <-stalled:
			if p.currentAddress() == "" {
				killedFor = fmt.Errorf("it was stuck %s, and was ended after %s",
					p.describeStep(stall.ReadTree(child.Pid)), time.Since(began).Round(time.Second))
				child.Kill() //nolint:errcheck // it may have ended
			}
		}
	})
	return func() error {
		close(ended)
		watcher.Wait()
		return killedFor
	}
}

// describeStep says what a child that is not ready yet is doing, by the programs that it runs.
func (p *process) describeStep(tree stall.Tree) string {
	isCompiler := func(program string) bool {
		return slices.Contains([]string{"cc", "gcc", "cc1", "ld"}, program) || strings.HasPrefix(program, "clang")
	}
	switch {
	case !p.spec.loadsTorch || len(tree.Programs) == 0:
		return "setting itself up"
	case slices.ContainsFunc(tree.Programs, isCompiler):
		return "compiling code for the GPU"
	}
	return "loading PyTorch and trying the GPU"
}

// describeStart returns a line on a child that is not ready yet, or "" for any other.
func (p *process) describeStart() string {
	p.mu.Lock()
	cmd := p.cmd
	isStarting := cmd != nil && p.address == ""
	p.mu.Unlock()
	if !isStarting {
		return ""
	}
	tree := stall.ReadTree(cmd.Process.Pid)
	return fmt.Sprintf("%s is %s (%s of processor time so far)",
		p.spec.name, p.describeStep(tree), tree.ProcessorTime.Round(time.Second/10))
}
