// Package stall tells a process that is slow from one that is stuck. On a busy machine, loading PyTorch can take any
// time, so a fixed limit would end a start that is going well. A process makes progress while it or its descendants
// use the processor. The package only watches, and ends nothing.
//
// Start reading at Watch.
package stall

import (
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// MostPeriods is how many times its patience Watch waits in all, since a process that spins looks like one that
	// works.
	MostPeriods = 10
	// leastShare is the share of a processor that counts as progress. A Go program that only waits uses less.
	leastShare = 0.002
	// looksPerPeriod is how often the processes are read within one patience.
	looksPerPeriod = 10
)

// Watch sends on the channel once a process has made no progress for as long as patience, or once it has had
// MostPeriods times as long. Where /proc cannot be read, it sees no progress. The caller must call stop.
func Watch(pid int, patience time.Duration) (stalled <-chan time.Time, stop func()) {
	return watch(func() time.Duration { return ReadTree(pid).ProcessorTime }, patience)
}

func watch(readUsed func() time.Duration, patience time.Duration) (<-chan time.Time, func()) {
	stalled := make(chan time.Time, 1)
	stopped := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		ticker := time.NewTicker(patience / looksPerPeriod)
		defer ticker.Stop()
		leastWork := time.Duration(leastShare * float64(patience))
		var usedAtProgress time.Duration
		idleLooks := 0
		for looks := 0; looks < MostPeriods*looksPerPeriod && idleLooks < looksPerPeriod; looks++ {
			select {
			case <-stopped:
				return
			case <-ticker.C:
			}
			idleLooks++
			used := readUsed()
			if used > usedAtProgress+leastWork {
				usedAtProgress = used
				idleLooks = 0
			}
			usedAtProgress = min(usedAtProgress, used) // a descendant that leaves the tree takes its time along
		}
		stalled <- time.Now()
	})
	return stalled, sync.OnceFunc(func() {
		close(stopped)
		watcher.Wait()
	})
}

// Tree describes a process together with its descendants.
type Tree struct {
	// ProcessorTime includes that of the descendants that have ended.
	ProcessorTime time.Duration
	// Programs are the names of the descendants.
	Programs []string
}

// ReadTree returns the zero Tree if there is no such process, or /proc cannot be read.
func ReadTree(pid int) Tree {
	const clockTick = 10 * time.Millisecond // the unit of /proc
	processes, _ := procfs.AllProcs()
	children := map[int][]procfs.ProcStat{}
	var unread []procfs.ProcStat
	for _, process := range processes {
		stat, err := process.Stat()
		switch {
		case err != nil: // it has just ended
		case stat.PID == pid:
			unread = append(unread, stat)
		default:
			children[stat.PPID] = append(children[stat.PPID], stat)
		}
	}

	var tree Tree
	for len(unread) > 0 {
		stat := unread[0]
		unread = append(unread[1:], children[stat.PID]...)
		ticks := int(stat.UTime+stat.STime) + stat.CUTime + stat.CSTime
		tree.ProcessorTime += time.Duration(ticks) * clockTick
		if stat.PID != pid {
			tree.Programs = append(tree.Programs, stat.Comm)
		}
	}
	return tree
}
