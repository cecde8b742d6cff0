package commandline

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// namePattern is the form of a parameter's name. It has a letter, so {2} in a regular expression is none.
const namePattern = `\d*[A-Za-z_][\w-]*(?:\.[\w-]+)*`

var (
	parameterName = lazyregexp.New(`^` + namePattern + `$`)
	// plainName is a name that is never the program's own.
	plainName = lazyregexp.New(`^[A-Za-z_][\w-]*$`)
	// braced also matches ${NAME}, which is left to the program.
	braced = lazyregexp.New(`\$?\{-{0,2}` + namePattern + `\}`)
)

// IsName reports whether a placeholder can have this name.
func IsName(name string) bool { return parameterName().MatchString(name) }

// Placeholder is a name in braces. {precision} stands for the value of that parameter. {--fp16} stands for the switch
// --fp16 if the parameter fp16 is true, and for nothing if it is false.
type Placeholder struct {
	Name string
	// Switch is empty for a placeholder that stands for its value.
	Switch string
	// before and after are the rest of its argument.
	before, after string
}

// String returns the placeholder as the command has it.
func (p Placeholder) String() string {
	if p.Switch != "" {
		return "{" + p.Switch + "}"
	}
	return "{" + p.Name + "}"
}

// IsOptional reports whether the braces may be the program's own, as in Python's f"{x.shape}". They stay as they are
// unless the parameter has a value.
func (p Placeholder) IsOptional() bool { return p.Switch == "" && !plainName().MatchString(p.Name) }

// Find returns the placeholders in some arguments, in their order.
func Find(arguments ...string) (found []Placeholder) {
	for _, argument := range arguments {
		for _, at := range braced().FindAllStringIndex(argument, -1) {
			text := argument[at[0]:at[1]]
			inside := strings.Trim(text, "{}")
			p := Placeholder{Name: strings.TrimLeft(inside, "-"), before: argument[:at[0]], after: argument[at[1]:]}
			if p.Name != inside {
				p.Switch = inside
			}
			isVariable := strings.HasPrefix(text, "$")
			isPartOfWord := p.Switch != "" && !p.standsAlone()
			if !isVariable && !isPartOfWord {
				found = append(found, p)
			}
		}
	}
	return found
}

// An argument may be a script for a shell, in which these characters divide words.
const (
	separators = " ;&|"
	brackets   = "'\"`()"
)

func (p Placeholder) follows(characters string) bool {
	return p.before == "" || strings.ContainsAny(p.before[len(p.before)-1:], characters)
}

func (p Placeholder) precedes(characters string) bool {
	return p.after == "" || strings.ContainsAny(p.after[:1], characters)
}

func (p Placeholder) standsAlone() bool { return p.follows(separators) && p.precedes(separators) }

// Check says why a value cannot take the placeholder's place.
func (p Placeholder) Check(value string) error {
	if p.Switch != "" {
		if _, isBoolean := ParseBoolean(value); !isBoolean {
			return fmt.Errorf("%s is a switch, so its value is true or false, not %.80q", p, value)
		}
		return nil
	}
	if err := CheckValue(value); err != nil {
		return err
	}
	beginsLongerWord := p.follows(separators+brackets) && !p.precedes(separators+brackets)
	if beginsLongerWord && strings.HasPrefix(value, "-") {
		return fmt.Errorf("%s would look like an option, because %s begins a longer word of the command", value, p)
	}
	return nil
}

// Fill returns an argument with values in the place of its placeholders. One that has no valid value stays as it is.
// It returns false if the argument is only a switch that is off, and must be left out.
func Fill(argument string, values map[string]string) (filled string, isPresent bool) {
	var text strings.Builder
	done := 0
	for _, p := range Find(argument) {
		value := values[p.Name]
		if p.Check(value) != nil {
			continue
		}
		text.WriteString(argument[done:len(p.before)])
		text.WriteString(p.spell(value))
		done = len(argument) - len(p.after)
	}
	text.WriteString(argument[done:])
	return text.String(), text.Len() > 0 || argument == ""
}

// spell returns what takes the placeholder's place for a valid value.
func (p Placeholder) spell(value string) string {
	if p.Switch == "" {
		return value
	}
	if isOn, _ := ParseBoolean(value); isOn {
		return p.Switch
	}
	return ""
}

// FillText returns an argument with any text in the place of one placeholder. It is for texts that no matrix chooses.
func FillText(argument, name, text string) string {
	found := Find(argument)
	for i := len(found) - 1; i >= 0; i-- {
		if p := found[i]; p.Name == name && p.Switch == "" {
			argument = p.before + text + argument[len(p.before)+len(p.String()):]
		}
	}
	return argument
}
