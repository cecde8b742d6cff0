package agent

import (
	"context"
	"maps"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// commandsEvery is short enough for somebody who saves the configuration and then submits a matrix.
const commandsEvery = time.Second

// followCommands announces each change of the agent's commands, until ctx ends. It does so during a run too, since a
// matrix is refused for as long as its agents differ.
func (a *Agent) followCommands(ctx context.Context) {
	if a.deps.ListCommands == nil {
		return
	}

	tick := time.Tick(commandsEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}

		texts, refusal := a.deps.ListCommands()
		if announced := a.self.now(); maps.Equal(texts, announced.Commands) && refusal == announced.CommandsRefused {
			continue
		}
		a.self.change(func(info *proto.AgentInfo) {
			info.Commands = texts
			info.CommandsRefused = refusal
		})
		a.lookAtJobs() // it may have a job again that it had before
	}
}
