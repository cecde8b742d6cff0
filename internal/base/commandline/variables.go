package commandline

import (
	"slices"
	"strings"
)

// IsSteeredBy reports whether an environment variable makes a shell, a launcher or a compiler below a command run
// something other than the command says. A matrix may not set such a variable for a command.
func IsSteeredBy(variable string) bool {
	prefixes := []string{
		"BASH", "PERL", "RUBY", "CONDA", "MAMBA_", "UV_", "PIP_", "GIT_", "PET_", "APPTAINER", "SINGULARITY",
	}
	names := []string{
		"SHELLOPTS", "PS4", "CDPATH", "ZDOTDIR", "MAKEFLAGS", "MAKEFILES", "NODE_OPTIONS", "JAVA_TOOL_OPTIONS",
		"CC", "CXX",
	}
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(variable, prefix) }
	return slices.ContainsFunc(prefixes, hasPrefix) || slices.Contains(names, variable)
}
