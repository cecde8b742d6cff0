package matrix

import (
	"fmt"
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
	case section == "" && isAnyOf("param parameter"):
		return "the values to try go under axes, and the workload's own settings under axes.params"
	case section != "axes":
		return ""
	case isAnyOf("gpu card device"):
		return "name one GPU model in target.gpu, or leave that out to sweep every model that an agent has"
	}
	return ""
}

// findSizeAxis returns the axis that scripts often give another name to, or "".
func findSizeAxis(key string) string {
	word := strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(key))
	switch strings.TrimSuffix(word, "s") {
	case "length", "len", "seqlength", "sequencelength", "maxlength", "maxseqlen", "maxseqlength", "contextlength":
		return "seq_len"
	case "batchsize", "batche", "bsz":
		return "batch"
	}
	return ""
}

// ownSettingHint follows another guess at what an unknown axis means.
const ownSettingHint = "A setting of the workload itself goes under axes.params"

// explainOwnSetting says where an unknown key of the axes or of a rule goes, if it is a setting of the workload.
func explainOwnSetting(section, key string) string {
	if strings.HasPrefix("parameters", strings.ToLower(key)) || !variableName.MatchString(key) {
		key = "precision"
	}
	if section != "axes" {
		return fmt.Sprintf("a rule names a setting of axes.params as in params: {%s: VALUE}", key)
	}
	return fmt.Sprintf("a setting of the workload goes under axes.params, as in params: {%[1]s: [A, B]}, "+
		"and a command takes it as the argument {%[1]s}", key)
}
