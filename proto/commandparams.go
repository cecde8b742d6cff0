package proto

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
)

// sizeNames are the placeholders that stand for a cell's sizes.
func sizeNames() []string { return []string{"seq_len", "batch", "chunk_size"} }

// IsReservedParam reports whether the fleet has its own use for a name, so that a matrix cannot sweep it.
func IsReservedParam(name string) bool {
	return name == ParamCommand || name == ParamJobVersion || slices.Contains(sizeNames(), name)
}

// Placeholders returns the names that stand in braces in a command's text, sorted and each once. That of the switch
// {--fp16} is fp16.
func Placeholders(text string) []string {
	names := map[string]bool{}
	for _, p := range commandline.Find(commandline.Split(text)...) {
		names[p.Name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

func (c Command) checkPlaceholders() error {
	for _, p := range commandline.Find(c[0]) {
		if !IsReservedParam(p.Name) && !p.IsOptional() {
			return fmt.Errorf("%s is in the program's name, which a matrix must not choose: "+
				"use it only in arguments, or define a command for each program", p)
		}
	}
	for _, p := range commandline.Find(c...) {
		size := findMisspeltSize(p.Name)
		isSize := slices.Contains(sizeNames(), p.Name) && p.Switch == ""
		switch {
		case IsReservedParam(p.Name) && !isSize:
			return fmt.Errorf("%s is reserved: give the parameter another name", p)
		case size != "" && p.Switch == "":
			return fmt.Errorf("%s is not a placeholder: write {%s}", p, size)
		}
	}
	return nil
}

// findMisspeltSize returns the size that a name differs from only in capitals, hyphens and underscores, or "".
func findMisspeltSize(name string) string {
	letters := strings.NewReplacer("-", "", "_", "")
	for _, size := range sizeNames() {
		if name != size && strings.EqualFold(letters.Replace(name), letters.Replace(size)) {
			return size
		}
	}
	return ""
}

// CheckCommandParams says why a command cannot run with the workload's parameters. Each parameter needs a placeholder
// in an argument, and each placeholder that is neither optional nor {scratch} a valid value. It returns nil for a
// workload that is no command.
func (w Workload) CheckCommandParams() error {
	text, isCommand := w.Command()
	if !isCommand {
		return nil
	}
	given := w.WithoutVersion().Params
	unknown := maps.Clone(given)
	missing := map[string]bool{}
	for _, p := range commandline.Find(commandline.Split(text)[1:]...) {
		if IsReservedParam(p.Name) {
			continue
		}
		delete(unknown, p.Name)
		value, isGiven := given[p.Name]
		if err := p.Check(value); isGiven && err != nil {
			return fmt.Errorf("parameter %s: %w", p.Name, err)
		}
		if !isGiven && !p.IsOptional() && !isScratch(p) {
			missing[p.String()] = true
		}
	}
	if len(missing)+len(unknown) == 0 {
		return nil
	}
	mismatch := describeMismatch(slices.Sorted(maps.Keys(missing)), slices.Sorted(maps.Keys(unknown)))
	return fmt.Errorf("the command %s %s; %s", w.Name, mismatch, DescribeParamNames(text))
}

// describeMismatch takes the placeholders that have no value, and the names of the parameters that have no placeholder.
func describeMismatch(missing, unknown []string) string {
	var faults []string
	if len(unknown) > 0 {
		faults = append(faults, fmt.Sprintf("has no {%.200s}", strings.Join(unknown, "} or {")))
	}
	if len(missing) > 0 {
		faults = append(faults, "needs a value for "+strings.Join(missing, " and "))
	}
	return strings.Join(faults, ", and ")
}

// DescribeParamNames says which parameters the command with this text has.
func DescribeParamNames(text string) string {
	names := slices.DeleteFunc(Placeholders(text), func(name string) bool {
		return IsReservedParam(name) || name == ScratchName
	})
	if len(names) == 0 {
		return "it has no parameters"
	}
	return "its parameters are: " + strings.Join(names, ", ")
}

// DescribeCommandParams returns a command's parameters as KEY=VALUE pairs. It is empty for any other workload, whose
// parameters may be long or secret.
func (w Workload) DescribeCommandParams() string {
	if _, isCommand := w.Command(); !isCommand {
		return ""
	}
	return EnvString(w.WithoutVersion().Params)
}
