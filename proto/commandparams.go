package proto

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// CommandValuePattern is the form of a value that a matrix gives to a command. A command may hand the value to a
// shell, so it can be neither an option, a path nor more than one word.
const CommandValuePattern = `^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$`

var (
	commandValue = regexp.MustCompile(CommandValuePattern)
	// placeholder also matches ${NAME}, which is the program's own.
	placeholder = regexp.MustCompile(`\$?\{[A-Za-z_][\w-]*\}`)
)

// sizeNames are the placeholders that stand for a cell's sizes.
func sizeNames() []string { return []string{"seq_len", "batch", "chunk_size"} }

// IsReservedParam reports whether the fleet has its own use for a name, so that a matrix cannot sweep it.
func IsReservedParam(name string) bool {
	return name == ParamCommand || name == ParamJobVersion || slices.Contains(sizeNames(), name)
}

func isParamName(name string) bool { return name != "" && !IsReservedParam(name) }

// CheckCommandValue says why a command's parameter cannot have this value.
func CheckCommandValue(value string) error {
	if commandValue.MatchString(value) {
		return nil
	}
	return fmt.Errorf("%.80q cannot be given to a command: use up to 64 letters, digits, dots, - and _, "+
		"beginning with a letter or digit", value)
}

// placeholderName returns the name in a match of placeholder, or "" for ${NAME}.
func placeholderName(found string) string {
	if strings.HasPrefix(found, "$") {
		return ""
	}
	return strings.Trim(found, "{}")
}

// Placeholders returns the names that stand in braces in a command's text, sorted and each once.
func Placeholders(text string) []string {
	names := map[string]bool{}
	for _, found := range placeholder.FindAllString(text, -1) {
		names[placeholderName(found)] = true
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

func (c Command) checkPlaceholders() error {
	for _, name := range Placeholders(c[0]) {
		if isParamName(name) {
			return fmt.Errorf("{%s} is in the program's name, which a matrix must not choose: "+
				"use it only in arguments, or define a command for each program", name)
		}
	}
	for _, name := range Placeholders(c.String()) {
		if name == ParamCommand || name == ParamJobVersion {
			return fmt.Errorf("{%s} is reserved: give the parameter another name", name)
		}
		if size := findMisspeltSize(name); size != "" {
			return fmt.Errorf("{%s} is not a placeholder: write {%s}", name, size)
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

// CheckCommandParams says why a command cannot run with the workload's parameters. Each placeholder needs a valid
// value, and each parameter a placeholder. It returns nil for a workload that is no command.
func (w Workload) CheckCommandParams() error {
	text, isCommand := w.Command()
	if !isCommand {
		return nil
	}
	names := slices.DeleteFunc(Placeholders(text), IsReservedParam)
	given := w.WithoutVersion().Params
	var missing, unknown []string
	for _, name := range names {
		if _, isGiven := given[name]; !isGiven {
			missing = append(missing, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(names, name) {
			unknown = append(unknown, name)
		} else if err := CheckCommandValue(given[name]); err != nil {
			return fmt.Errorf("parameter %s: %w", name, err)
		}
	}
	if len(missing)+len(unknown) == 0 {
		return nil
	}
	return fmt.Errorf("the command %s %s; %s", w.Name, describeMismatch(missing, unknown), DescribeParamNames(text))
}

func describeMismatch(missing, unknown []string) string {
	var faults []string
	if len(unknown) > 0 {
		faults = append(faults, fmt.Sprintf("has no {%.200s}", strings.Join(unknown, "} or {")))
	}
	if len(missing) > 0 {
		faults = append(faults, fmt.Sprintf("needs a value for {%s}", strings.Join(missing, "} and {")))
	}
	return strings.Join(faults, ", and ")
}

// DescribeParamNames says which parameters the command with this text has.
func DescribeParamNames(text string) string {
	names := slices.DeleteFunc(Placeholders(text), IsReservedParam)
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
