package lint

import "strings"

// commands is the folder of the command line's packages.
const commands = "internal/cli"

// family returns the name under which the rules list a package: all groups of
// commands share one line.
func family(dir string) string {
	if strings.HasPrefix(dir, commands+"/") {
		return commands
	}
	return dir
}
