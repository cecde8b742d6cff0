package webhook

import (
	"path"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	pythonProgram = lazyregexp.New(`(?i)^(?:i?python[\d.]*|\$\{?py(?:thon\d*)?\}?)$`)
	shellProgram  = lazyregexp.New(`^(?:ba|da|k|z|a)?sh$`)
	// commandOption is like -c or -lc.
	commandOption = lazyregexp.New(`^-[a-z]*c$`)
	// shortOptionWithCount is like -P4 or -P$N.
	shortOptionWithCount = lazyregexp.New(`^(-[A-Za-z])([\d$].*)$`)
)

// hydraCount is the setting that tells Hydra's launcher joblib how many processes to start.
const hydraCount = "hydra.launcher.n_jobs"

// listCountOptions returns the options that tell a launcher how many processes to start, or nil for another program.
func listCountOptions(program string) []string {
	switch program {
	case "torchrun", "torch.distributed.run", "torch.distributed.launch":
		return []string{"--nproc_per_node", "--nproc-per-node", "--nproc"}
	case "accelerate", "accelerate.commands.launch":
		return []string{"--num_processes", "--num-processes"}
	case "deepspeed":
		return []string{"--num_gpus", "--num_accelerators"}
	case "mpirun", "mpiexec":
		return []string{"-n", "-np", "--n", "--np", "-c", "-N", "-ppn", "-npernode", "--npernode"}
	case "horovodrun":
		return []string{"-np", "--num-proc"}
	case "xargs":
		return []string{"-P", "--max-procs"}
	case "parallel":
		return []string{"-j", "-P", "--jobs", "--max-procs"}
	}
	return nil
}

// startsAnyProgram reports whether a launcher is as often used for downloads and the like as for Python.
func startsAnyProgram(launcher string) bool { return launcher == "xargs" || launcher == "parallel" }

func isPython(word string) bool { return pythonProgram().MatchString(path.Base(word)) }

func isPythonOrItsFile(word string) bool { return isPython(word) || strings.HasSuffix(word, ".py") }

// findCount returns how many processes a launcher's arguments ask for, or "1" if they do not say.
func findCount(launcher string, args []string) string {
	for i, word := range args {
		if isPythonOrItsFile(word) || listCountOptions(path.Base(word)) != nil {
			break
		}
		option, count, hasCount := strings.Cut(word, "=")
		if short := shortOptionWithCount().FindStringSubmatch(word); short != nil {
			option = short[1]
			count = short[2]
		} else if !hasCount && i+1 < len(args) {
			count = args[i+1]
		}
		if slices.Contains(listCountOptions(launcher), option) {
			return count
		}
	}
	if launcher == "parallel" {
		return "one for each CPU"
	}
	return "1"
}

// findLauncher returns the first launcher in a command that starts other than one process, and its count.
func findLauncher(words []string) (launcher, count string) {
	mentionsPython := slices.ContainsFunc(words, func(word string) bool {
		return slices.ContainsFunc(strings.Fields(word), isPythonOrItsFile)
	})
	for i, word := range words {
		launcher = path.Base(word)
		if strings.HasSuffix(word, ".py") {
			break // the rest are that program's own arguments
		}
		if listCountOptions(launcher) == nil || (startsAnyProgram(launcher) && !mentionsPython) {
			continue
		}
		count = findCount(launcher, words[i+1:])
		if count != "1" {
			return launcher, count
		}
	}
	return "", ""
}

// findHydraLauncher returns the launcher that a command's arguments choose for Hydra, and its count. Only the basic one
// is sure to run one job at a time, so that gives "".
func findHydraLauncher(words []string) (launcher, count string) {
	var chosen string
	for _, word := range words {
		switch key, value, _ := strings.Cut(strings.TrimLeft(word, "+"), "="); key {
		case "hydra/launcher":
			chosen = value
		case hydraCount:
			count = value
		}
	}
	switch {
	case count != "":
		return hydraCount, count
	case chosen != "" && chosen != "basic":
		return "Hydra's launcher " + chosen, "several"
	}
	return "", ""
}

// runsPython reports whether a command runs Python, by itself or through a launcher.
func runsPython(words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		program := path.Base(word)
		return isPython(word) || (listCountOptions(program) != nil && !startsAnyProgram(program))
	}) || strings.HasSuffix(words[0], ".py")
}

// findInnerScript returns the script that a command hands to a shell with -c. A container without a command may have
// a shell as its image's entry point.
func findInnerScript(words []string) (script string, isFound bool) {
	followsShell := strings.HasPrefix(words[0], "-")
	for i, word := range words[:len(words)-1] {
		if followsShell && commandOption().MatchString(word) {
			return words[i+1], true
		}
		followsShell = (followsShell || shellProgram().MatchString(path.Base(word))) && !isPythonOrItsFile(word)
	}
	return "", false
}
