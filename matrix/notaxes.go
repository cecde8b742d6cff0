package matrix

import (
	"slices"
	"strings"
)

// explainMisplacedKey says where a setting belongs that people look for in a matrix, or among its axes. It returns ""
// for any other key.
func explainMisplacedKey(section, key string) string {
	word := strings.TrimSuffix(strings.ToLower(key), "s")
	word = strings.TrimRight(strings.TrimSuffix(word, "version"), "_-. ")
	isAnyOf := func(words string) bool { return slices.Contains(strings.Fields(words), word) }
	switch {
	case isAnyOf("torch pytorch cuda cudnn python transformer transformers interpreter venv conda image"):
		return "a matrix does not choose this, since a cell runs with the libraries of its agent; to compare " +
			"versions, submit the matrix with rollout: {on: new-stack}, restart an agent with --python set to the " +
			"other interpreter, and read the result with fleetctl matrix diff"
	case section != "axes":
		return ""
	case isAnyOf("gpu card device"):
		return "name one GPU model in target.gpu, or leave that out to sweep every model that an agent has"
	case isAnyOf("model dtype precision stem trunk recycle param"):
		return "the workload's settings go in workload.params, so submit one matrix for each value"
	}
	return ""
}
