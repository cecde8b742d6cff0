package workloads

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/workloads/presets"
	"github.com/oomfleet/oomfleet/proto"
)

// The built-in workloads.
const (
	ESMFold  = presets.ESMFold
	ESMFold2 = presets.ESMFold2
)

const maxRecycles = 64

// Defaults returns the parameters of a matrix that names none; nil for a workload that is
// not built in.
func Defaults(workload string) map[string]string { return presets.Defaults(workload) }

// completeParams checks parameters and spells them as a matrix does.
func completeParams(workload string, given map[string]string) (map[string]string, error) {
	params := Defaults(workload)
	if workload == ESMFold {
		params["convert"] = "cpu"
	} else if params == nil {
		return nil, fmt.Errorf("workload %q is not built in (%s and %s are): measure your job with fleetctl measure, or ask a fleet that has run it", workload, ESMFold, ESMFold2)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if name == proto.ParamJobVersion { // a fleet's name for its libraries
			continue
		}
		if _, known := params[name]; !known {
			return nil, fmt.Errorf("%s has no parameter %q; it has %s", workload, name, strings.Join(slices.Sorted(maps.Keys(params)), ", "))
		}
		if covered, ok := checkParam(name, given[name]); !ok {
			return nil, fmt.Errorf("the built-in data does not cover %s=%.40q, only %s: choose a covered value, or measure your job with fleetctl measure", name, given[name], covered)
		}
		params[name] = given[name]
	}
	if params["convert"] == "cpu" || params["stem"] == "float32" {
		delete(params, "convert")
	}
	return params, nil
}

// checkParam describes the values that the models cover, and says whether this is one.
func checkParam(name, value string) (covered string, ok bool) {
	switch name {
	case "recycles":
		n, err := strconv.Atoi(value)
		return fmt.Sprintf("0 to %d", maxRecycles), err == nil && n >= 0 && n <= maxRecycles
	case "weights": // memory does not depend on their values
		return "random or a checkpoint's absolute path", value == "random" || path.IsAbs(value)
	case "residues":
		return "the letters " + residueLetters, value != "" && strings.Trim(value, residueLetters) == ""
	}
	values := map[string][]string{"model": {"esmfold_v1"}, "trunk": {"float32"}, "stem": {"bfloat16", "float16", "float32"},
		"convert": {"cpu", "gpu"}, "dtype": {"bfloat16", "float32"}}[name]
	return strings.Join(values, ", "), slices.Contains(values, value)
}

const residueLetters = "ACDEFGHIKLMNPQRSTVWY"

// countAtoms returns the heavy atoms of a protein that repeats these residues, padded as
// ESMFold2 pads them.
func countAtoms(residues string, length int) int {
	heavyAtoms := [len(residueLetters)]int{5, 6, 8, 9, 11, 4, 10, 8, 9, 8, 8, 8, 7, 9, 11, 6, 7, 7, 14, 12}
	atoms := 0
	for i, letter := range residues {
		atoms += heavyAtoms[strings.IndexRune(residueLetters, letter)] * ((length - i + len(residues) - 1) / len(residues))
	}
	return (atoms + 31) / 32 * 32
}
