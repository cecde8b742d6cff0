package commandline

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	// plainPath has the start or the ending of one, unlike the name of a model on a hub.
	plainPath    = lazyregexp.New(`^(/|\./|\.\./|~)|\.[A-Za-z][A-Za-z0-9]{0,10}$`)
	settingsFile = lazyregexp.New(`\.(ya?ml|toml|ini|cfg|gin|py)$|config[^/]*\.json$`)
)

// DescribeChange says how another call of the script differs from this template, or returns "". The order of the flags
// does not count, nor do the values of the placeholders that are left, nor other paths of inputs and outputs. exists
// tells whether a word names a file or folder.
func (c Call) DescribeChange(other Call, exists func(string) bool) string {
	isSame := func(swept, given string) bool { return isSameArgument(swept, given, exists) }
	given := other.groupArguments()
	for _, swept := range c.groupArguments() {
		hasSameFlag := func(group []string) bool { return nameGroup(group) == nameGroup(swept) }
		at := slices.IndexFunc(given, func(group []string) bool {
			return hasSameFlag(group) && slices.EqualFunc(swept, group, isSame)
		})
		if at >= 0 {
			given = slices.Delete(given, at, at+1)
			continue
		}
		at = slices.IndexFunc(given, hasSameFlag)
		if at >= 0 {
			return "it has " + strings.Join(given[at], " ") + " in place of " + strings.Join(swept, " ")
		}
		return "it lacks " + strings.Join(swept, " ")
	}
	if len(given) > 0 {
		return "it adds " + strings.Join(given[0], " ")
	}
	return ""
}

// groupArguments returns each variable, the arguments before the first flag, and each flag with those that follow it.
func (c Call) groupArguments() (groups [][]string) {
	for _, variable := range c.variables {
		groups = append(groups, []string{variable})
	}
	for i, word := range c.arguments {
		if i == 0 || isFlag(word) {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], word)
	}
	return groups
}

// nameGroup returns a group's flag or variable, or "" for the arguments before the first flag.
func nameGroup(group []string) string {
	name, _, _ := strings.Cut(group[0], "=")
	if isFlag(name) || (len(group) == 1 && name != group[0]) {
		return name
	}
	return ""
}

func isSameArgument(swept, given string, exists func(string) bool) bool {
	if matchPlaceholders(swept, "").MatchString(given) {
		return true
	}
	if key, value, isPair := strings.Cut(swept, "="); isPair { // as in data.path=inputs.txt
		givenValue, hasKey := strings.CutPrefix(given, key+"=")
		return hasKey && isSameArgument(value, givenValue, exists)
	}
	if _, err := strconv.ParseFloat(swept, 64); err == nil || isFlag(swept) {
		return false
	}
	if settingsFile().MatchString(swept) { // another one may ask for more tokens
		return path.Base(swept) == path.Base(given)
	}
	folder, _, _ := strings.Cut(given, "/")
	return strings.Contains(swept, "{scratch}") || plainPath().MatchString(given) || exists(folder)
}
