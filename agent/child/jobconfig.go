package child

import "slices"

// JobConfig is the part of an agent's configuration that may change while it runs. Nobody edits its maps.
type JobConfig struct {
	// Commands and Files are as in Config.
	Commands map[string]Command
	Files    map[string]Files
	// Refusal says why the configuration file cannot be used any more. The rest is then from before.
	Refusal string
}

// latestJobs returns what the configuration says now. It needs no busy.
func (p *Prober) latestJobs() JobConfig {
	if p.cfg.FollowJobs != nil {
		return p.cfg.FollowJobs()
	}
	return JobConfig{Commands: p.cfg.Commands, Files: p.cfg.Files}
}

// ListCommands returns the texts of the commands that the next task may name, and JobConfig.Refusal. It may be called
// during a run.
func (p *Prober) ListCommands() (texts map[string]string, refusal string) {
	jobs := p.latestJobs()
	if len(jobs.Commands) == 0 {
		return nil, jobs.Refusal
	}

	texts = make(map[string]string, len(jobs.Commands))
	for name, command := range jobs.Commands {
		texts[name] = command.Words.String()
	}
	return texts, jobs.Refusal
}

// takeUpJobs must be called between tasks, so that all runs of a task have one command. A command that has changed or
// gone loses its warm interpreter and its sandbox, as after a restart.
func (p *Prober) takeUpJobs() {
	latest := p.latestJobs()
	for name, old := range p.jobs.Commands {
		if now := latest.Commands[name]; now.Dir != old.Dir || !slices.Equal(now.Words, old.Words) {
			p.forget(name)
		}
	}
	p.jobs = latest
}
