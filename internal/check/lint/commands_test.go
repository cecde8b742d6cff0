package lint

import (
	"strings"
	"testing"
)

// commands is the folder of the command line's packages.
const commands = "internal/cli"

// family returns the name under which the rules list a package: all groups of
// commands share one line. Exit codes are no group of commands.
func family(dir string) string {
	if strings.HasPrefix(dir, commands+"/") && dir != commands+"/exitcode" {
		return commands
	}
	return dir
}

func TestCommandsStayThin(t *testing.T) {
	limits := map[string]int{"cmd/fleetctl": 150, commands: 2000}
	for _, p := range load(t).packages {
		lines := 0
		for _, s := range p.product() {
			lines += s.lines()
		}
		if limit, ok := limits[family(p.dir)]; ok && lines > limit {
			t.Errorf("%s has %d lines and may have %d; move decisions to a package that others can import", p.dir, lines, limit)
		}
	}
}

// A package below internal/cli is a group of commands, unless its name ends in "flags".
func TestOnlyMainImportsCommands(t *testing.T) {
	for _, p := range load(t).packages {
		for target, file := range imports(p.product()) {
			target = strings.TrimPrefix(target, module+"/")
			if family(target) != commands || p.main() || p.helper() {
				continue
			}
			if shared := target == commands || strings.HasSuffix(target, "flags"); !shared || family(p.dir) != commands {
				t.Errorf("%s imports %s; move what it needs out of the command line", file, target)
			}
		}
	}
}
