package node

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/prose"
)

const (
	// jobsFileEvery is the time between two looks at the configuration. A change takes two of them.
	jobsFileEvery = 500 * time.Millisecond
	// maxRefusal bounds the error that goes out with each announcement.
	maxRefusal = 500
)

// jobsFile follows the commands and files of an agent's configuration, for all cards of a process.
type jobsFile struct {
	options AgentOptions
	log     *slog.Logger
	inForce atomic.Pointer[child.JobConfig]
	// lastSeen is what the last look has found, and lastUsed the one that inForce comes from.
	lastSeen, lastUsed fileContent
}

// fileContent is a file's text, or why it could not be read.
type fileContent struct {
	text, failure string
}

// newJobsFile takes the configuration that the agent was started with.
func newJobsFile(fleet *config.Fleet, f AgentOptions, log *slog.Logger) (*jobsFile, error) {
	j := &jobsFile{options: f, log: log}
	jobs, err := j.listJobs(fleet)
	if err != nil {
		return nil, err
	}
	j.inForce.Store(&jobs)
	if !f.Sim {
		warnOfUnusedFiles(jobs, log)
	}
	return j, nil
}

func (j *jobsFile) listJobs(fleet *config.Fleet) (child.JobConfig, error) {
	commands, err := agentCommands(fleet, j.options)
	return child.JobConfig{Commands: commands, Files: agentFiles(fleet)}, err
}

// Current never waits for the file, which may be on a server that hangs.
func (j *jobsFile) Current() child.JobConfig { return *j.inForce.Load() }

// Run looks at the file until ctx ends.
func (j *jobsFile) Run(ctx context.Context) error {
	var tick <-chan time.Time
	info, err := os.Stat(j.options.Config)
	if err == nil && info.Mode().IsRegular() && !j.options.Sim { // a pipe can be read only once
		tick = time.Tick(jobsFileEvery)
	}

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			j.look()
		}
	}
}

// look takes up the file once it has been the same twice in a row. One that is only half written may be valid too, and
// lack commands whose sweeps are running.
func (j *jobsFile) look() {
	text, err := config.ReadText(j.options.Config)
	seen := fileContent{text: string(text)}
	if err != nil {
		seen = fileContent{failure: err.Error()}
	}
	isSettled := seen == j.lastSeen
	j.lastSeen = seen
	if !isSettled || seen == j.lastUsed {
		return
	}
	j.lastUsed = seen

	var jobs child.JobConfig
	if err == nil {
		jobs, err = j.parseJobs(text)
	}
	before := j.Current()
	if err != nil {
		j.log.Error("cannot use the changed configuration; still using the previous commands",
			"file", j.options.Config, "error", err)
		jobs = before
		jobs.Refusal = prose.Cut(err.Error(), maxRefusal)
	} else if !reflect.DeepEqual(jobs, before) {
		j.log.Info("commands reloaded", "file", j.options.Config, "commands", slices.Sorted(maps.Keys(jobs.Commands)))
		warnOfUnusedFiles(jobs, j.log)
	}
	j.inForce.Store(&jobs)
}

func (j *jobsFile) parseJobs(text []byte) (child.JobConfig, error) {
	fleet, err := config.Parse(text)
	if err != nil {
		return child.JobConfig{}, err
	}
	return j.listJobs(fleet)
}
