package matrix

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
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
	case !isAnyOf("gpu card device gpu_type gpu_model accelerator target target.gpu"):
		return ""
	case section == "axes":
		return severalCardsHint
	case strings.HasPrefix(section, "exclude"), strings.HasPrefix(section, "include"):
		return "a rule holds for every GPU model; to give them different cells, write a matrix for each, " +
			"with its model in target.gpu"
	}
	return ""
}

// severalCardsHint says what to write in place of a list of GPU models.
const severalCardsHint = "name one GPU model in target.gpu and write a matrix for each, " +
	"or leave target.gpu out to sweep every model that an agent has"

// imageSize matches a size with several sides, such as 640x360 or 3x224x224, and 720p.
var imageSize = lazyregexp.New(`^(?i)[1-9][0-9]*(?:(?: ?[x×*] ?[0-9]+)+|p)$`)

// oneSideHint says how to sweep sizes with several sides.
const oneSideHint = "sweep one side, such as the height, and have the job compute the other, " +
	"put that into the command, or list it under axes.params"

// These are the names that scripts give to an input's size and a batch size, in lower case and without separators.
var (
	lengthName = lazyregexp.New(
		`(?:seq|sequence|context|ctx|max|source|target|input|prompt|cutoff|model)len(?:gth)?s?$` +
			`|^(?:len|length|seq|nctx|blocksize|contextsize|contextwindow|ntoken|numtoken)s?$` +
			`|resolutions?$|(?:image|img|crop|frame|input|video|audio)(?:size|sz|res|len|length|height|width)s?$` +
			`|^(?:n|num|max|video)?(?:frame|residue|token|point|atom|pixel)s$|^(?:res|height|duration)s?$`)
	batchName = lazyregexp.New(`batchsizes?(?:per[a-z]+)?$|(?:micro|mini|train|eval|device|gpu)(?:batch|bs|bsz)$` +
		`|^(?:batches|bsz?)$`)
)

// findSizeAxis returns the axis that scripts often give another name to, or "".
func findSizeAxis(key string) string {
	setting := key[strings.LastIndexByte(key, '.')+1:]
	word := strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(setting))
	switch {
	case lengthName().MatchString(word):
		return "seq_len"
	case batchName().MatchString(word):
		return "batch"
	}
	return ""
}

// noticeSizesAmongParams names the parameters that seem to be swept in place of the axis seq_len or batch.
func (r *reader) noticeSizesAmongParams(spec *Spec, sets []paramSet) {
	if len(sets) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(sets[0].choices)) {
		axis := slices.Index(axisNames(), findSizeAxis(name))
		if axis < 0 || len(spec.axes.values[axis]) != 1 {
			continue
		}
		first := sets[0].choices[name]
		isOtherNumber := func(set paramSet) bool {
			return isDigits(set.choices[name].text) && set.choices[name].text != first.text
		}
		if slices.ContainsFunc(sets, isOtherNumber) {
			r.notice(first.value, "axes.params.%s: each value is a job of its own, so no formula covers the values in "+
				"between. If it is the job's size, list them under axes.%s; a command takes that as {%[2]s}",
				name, axisNames()[axis])
		}
	}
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
