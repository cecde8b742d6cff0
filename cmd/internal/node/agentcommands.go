package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// CommandUsage is the help of --command, which `dev` hands on to its agents.
const CommandUsage = "a command that matrix files may run, split at spaces, with any arguments for a sweep after " +
	"the word sweep: 'fold=python fold.py {seq_len} sweep: --limit 5'; may be repeated"

// ParseCommands reads the values of --command.
func ParseCommands(values []string) (config.Commands, error) {
	commands := config.Commands{}
	for _, value := range values {
		name, line, ok := strings.Cut(value, "=")
		if !ok || strings.ContainsAny(line, `"'`) {
			return nil, exitcode.Usagef("--command must be NAME=PROGRAM ARGUMENT..., without inner quotes, like 'fold=python fold.py {seq_len}'")
		}
		if err := commands.Add(name, strings.Fields(line)); err != nil {
			return nil, exitcode.Usagef("--command %s: %w", name, err)
		}
	}
	return commands, nil
}

// agentCommands are the commands of the configuration, which run in its folder, and over them those of --command,
// which run in this one. So do all commands of `dev`, whose configuration lies among its data.
func agentCommands(fleet *config.Fleet, f AgentOptions) (map[string]child.Command, error) {
	if f.Sim {
		return nil, nil
	}

	// What a job saves on a virtual GPU is rubbish. So without a sandbox, none of a shared configuration may run there.
	configured := fleet.Commands
	if f.Virtual.Name != "" && f.NoSandbox && !f.Child {
		configured = nil
	}
	flagged, err := ParseCommands(f.Commands)
	if err != nil || len(flagged)+len(configured) == 0 {
		return nil, err
	}

	here, errHere := os.Getwd()
	beside, errBeside := filepath.Abs(filepath.Dir(f.Config))
	if err := cmp.Or(errHere, errBeside); err != nil {
		return nil, fmt.Errorf("find the folder that commands run in: %w", err)
	}
	if f.Child {
		beside = here
	}

	commands := map[string]child.Command{}
	for name, words := range configured {
		commands[name] = child.Command{Words: words, Dir: beside}
	}
	for name, words := range flagged {
		commands[name] = child.Command{Words: words, Dir: here}
	}
	return commands, nil
}

// agentFiles returns what the configuration says of each workload's files, with "conf/" and "./a" in their plain form.
func agentFiles(fleet *config.Fleet) map[string]child.Files {
	files := map[string]child.Files{}
	for workload, named := range fleet.Files {
		files[workload] = child.Files{
			Watch:  lists.Map(named.Watch, filepath.Clean),
			Ignore: lists.Map(named.Ignore, filepath.Clean),
		}
	}
	return files
}

func warnOfUnusedFiles(jobs child.JobConfig, log *slog.Logger) {
	for workload := range jobs.Files {
		if _, hasCommand := jobs.Commands[workload]; !hasCommand && proto.CheckCommandName(workload) == nil {
			log.Warn("the configuration has files for a command that this agent lacks", "workload", workload)
		}
	}
}
