package proto

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
)

// ScratchName is the placeholder that stands for an empty folder, unless a matrix gives it values as a parameter.
const ScratchName = "scratch"

func isScratch(p commandline.Placeholder) bool { return p.Name == ScratchName && p.Switch == "" }

// NeedsScratch reports whether the workload is a command that is to get a folder in the place of {scratch}.
func (w Workload) NeedsScratch() bool {
	text, isCommand := w.Command()
	if _, isParameter := w.Params[ScratchName]; isParameter || !isCommand {
		return false
	}
	return slices.ContainsFunc(commandline.Find(commandline.Split(text)[1:]...), isScratch)
}

// WithScratch returns the result of For with a folder in the place of each {scratch} that is left in its arguments.
func (c Command) WithScratch(folder string) Command {
	words := slices.Clone(c)
	for i := 1; i < len(words); i++ {
		words[i] = commandline.FillText(words[i], ScratchName, folder)
	}
	return words
}
