package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

const overview = `fleetctl tells you how much GPU memory a PyTorch job needs, and what fits on a GPU.
It runs sweeps on a fleet of GPU agents, and also works on a single machine.

Start here:
  fleetctl dev --submit esmfold-small --stay  run the demo, which needs no GPU
  fleetctl matrix submit FILE                 sweep lengths, batches and drivers
  fleetctl coefficients get                   pull the fitted formulas
  fleetctl matrix diff NAME                   see what a new driver changed
  fleetctl quota recommend --seq-len 384 --driver all
                                              get the reserve and cap for a size

Exit codes: 0 done (even if the answer is "does not fit"), 1 failed, 2 wrong input
or no answer, 3 done, but something failed, changed, is over budget, was left out or is not trusted.
A list that is empty counts as done. That includes "coefficients get", unless you add --production.`

// groupByTask sorts the commands in the help by what users want to do.
func groupByTask(root *cobra.Command) {
	for _, group := range []struct {
		title    string
		commands []string
	}{
		{"Run sweeps and check a driver rollout:", []string{"agents", "coefficients", "dev", "matrix"}},
		{"Find out what fits, and run it:", []string{"plan", "quota", "run"}},
		{"Measure a job, or fix an out-of-memory error:", []string{"doctor", "fit", "measure", "program", "trace"}},
		{"Connect a scheduler:", []string{"slurm", "webhook"}},
		{"Set up and operate a fleet:", []string{"agent", "cluster", "config", "coordinator", "queue", "secure", "store", "token"}},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range root.Commands() {
			if slices.Contains(group.commands, c.Name()) {
				c.GroupID = group.title
			}
		}
	}
}
