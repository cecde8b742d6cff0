package proto

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
)

// ParamCommand is the parameter that holds the text of a workload that is a command. So
// the text is part of the cell's id, and an edited command is measured anew.
const ParamCommand = "command"

// Command returns the text of a workload that is a command of the agents'
// configuration. It is compared and shown, never run: an agent runs its own copy.
func (w Workload) Command() (text string, ok bool) {
	text, ok = w.Params[ParamCommand]
	return text, ok && CheckCommandName(w.Name) == nil
}

// HasSweepArguments reports whether the workload is a command in two parts, whose runs in a sweep are not the real job.
func (w Workload) HasSweepArguments() bool {
	text, isCommand := w.Command()
	mayHave := isCommand && strings.Contains(text, commandline.SweepMarker) // far quicker than to split it
	return mayHave && slices.Contains(commandline.Split(text), commandline.SweepMarker)
}

// WithCommand returns the workload with another text of its command, in that command's first version.
func (w Workload) WithCommand(text string) Workload {
	params := map[string]string{}
	maps.Copy(params, w.Params)
	delete(params, ParamJobVersion)
	params[ParamCommand] = text
	return Workload{Name: w.Name, Params: params}
}

// What an agent puts into Evidence.Exception of a command.
const (
	// ExceptionOtherCommand: the agent lacks the cell's command, or has another version of the job.
	ExceptionOtherCommand = "OtherCommand"
	// ExceptionCaughtOOM: the allocator refused a request, and the command went on.
	ExceptionCaughtOOM = "CaughtOutOfMemory"
)

// CommandNamePattern is the form of a command's name.
const CommandNamePattern = `^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$`

var (
	commandName = regexp.MustCompile(CommandNamePattern)
	plainWord   = regexp.MustCompile(`^[\w@%+=:,./{}-]+$`)
)

// CheckCommandName says why a command cannot have this name.
func CheckCommandName(name string) error {
	switch {
	case name == "esmfold" || name == "check":
		return fmt.Errorf("%s is a built-in workload: give the command another name", name)
	case !commandName.MatchString(name):
		return fmt.Errorf("%.80q is not a valid command name: use up to 63 letters, digits, dots, - and _", name)
	}
	return nil
}

// Command is a program and its arguments, in which {seq_len}, {batch} and {chunk_size}
// stand for a cell's values, and any other {name} for a parameter of its workload.
// {--name} is a switch, which is there only if that parameter is true. For {scratch}, see WithScratch.
//
// A command in two parts has the real job, then commandline.SweepMarker, and then the arguments for a sweep.
type Command []string

// Real returns the job that users run, without the arguments for a sweep. The fleet itself never runs it.
func (c Command) Real() Command { return commandline.SplitParts(c).Job }

// maxCommandText bounds a command's text, which every cell carries.
const maxCommandText = 4096

// Validate says what is wrong with a command.
func (c Command) Validate() error {
	switch text := c.String(); {
	case len(c.Real()) == 0 || c[0] == "":
		return errors.New(`it names no program: write it like [python, fold.py, --length, "{seq_len}"]`)
	case len(text) > maxCommandText:
		return fmt.Errorf("it is longer than %d bytes: put it into a script", maxCommandText)
	case strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return errors.New("it has a line break or another control character: put it into a script")
	case len(c.Real()) == 1 && strings.Contains(c[0], " ") && !strings.HasPrefix(c[0], "/"):
		return errors.New("it is one word with spaces, and no shell splits it: put commas between the arguments")
	}
	return cmp.Or(c.checkPlaceholders(), commandline.CheckParts(c))
}

// For is the command line of a cell, with the arguments for a sweep in their places. A placeholder stays as it is if
// the cell has no valid value for it; Workload.CheckCommandParams says why.
func (c Command) For(cell Cell) []string {
	sizes := map[string]string{
		"seq_len":    strconv.Itoa(cell.SeqLen),
		"batch":      strconv.Itoa(cell.Batch),
		"chunk_size": strconv.Itoa(cell.ChunkSize),
	}
	all := map[string]string{}
	maps.Copy(all, cell.Workload.Params)
	maps.DeleteFunc(all, func(name, _ string) bool { return IsReservedParam(name) })
	maps.Copy(all, sizes)
	words := make([]string, 0, len(c))
	for i, word := range commandline.SplitParts(c).Swept() {
		values := all
		if i == 0 { // a matrix must not choose the program
			values = sizes
		}
		if filled, isPresent := commandline.Fill(word, values); isPresent {
			words = append(words, filled)
		}
	}
	return words
}

// String is the command's text, quoted so that two commands never have the same.
// Ids of cells depend on it.
func (c Command) String() string {
	words := slices.Clone(c)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
