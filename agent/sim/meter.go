package sim

import (
	"fmt"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// The simulated processes have ids above the largest that Linux gives.
const (
	displayPID   = 5_000_001
	neighbourPID = 5_000_002
)

// Meter shows the other processes on a simulated card, as NVML would. The card's own runs
// hold nothing that it sees.
type Meter struct {
	Config Config
	// Neighbour is the path of a file that says what a job holds at the moment, like "8GiB",
	// or "unlisted 8GiB" for one that NVML does not list. Without the file there is no job.
	// The job takes no memory from simulated runs.
	Neighbour string
}

// Identify describes the card.
func (m Meter) Identify() (probe.Identity, error) {
	return probe.Identity{GPU: GPU, Driver: m.Config.driver(), UUID: m.Config.UUID(), Total: m.Config.Total()}, nil
}

// Sample lists the display and the job.
func (m Meter) Sample() (probe.Sample, error) {
	sample := probe.Sample{Total: m.Config.Total(), Used: m.Config.Odd.Display}
	if sample.Used > 0 {
		sample.Processes = append(sample.Processes, probe.Process{PID: displayPID, Used: new(sample.Used), Graphics: true})
	}
	if text, _ := os.ReadFile(m.Neighbour); len(text) > 0 { // no file is no job
		amount, unlisted := strings.CutPrefix(string(text), "unlisted ")
		held, err := proto.ParseBytes(amount)
		if err != nil {
			return probe.Sample{}, fmt.Errorf("%s: %w", m.Neighbour, err)
		}
		sample.Used += held
		if !unlisted {
			sample.Processes = append(sample.Processes, probe.Process{PID: neighbourPID, Used: &held})
		}
	}
	sample.Free = max(0, sample.Total-sample.Used)
	return sample, nil
}
