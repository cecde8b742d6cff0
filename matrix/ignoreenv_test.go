package matrix_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/matrix"
)

func parseIgnoring(list string, set ...string) (*matrix.Spec, error) {
	source := "apiVersion: oomfleet/v1\nname: a\naxes: {seq_len: 8}\nworkload:\n  command: job\n  ignore_env: " + list
	return matrix.Parse([]byte(source), matrix.Options{Set: set, New: true})
}

func TestIgnoreEnvTakesAnyNameOfAVariable(t *testing.T) {
	for list, want := range map[string][]string{
		"[RUN, LD_PRELOAD, AWS_REGION, CC, RUN]": {"AWS_REGION", "CC", "LD_PRELOAD", "RUN"},
		"RUN":                                    {"RUN"},
		"RUN, LEVEL":                             {"LEVEL", "RUN"},
		"[]":                                     nil,
	} {
		if spec, err := parseIgnoring(list); err != nil || !slices.Equal(spec.IgnoreEnv, want) {
			t.Errorf("%s: got %+v, %v", list, spec, err)
		}
	}
	for _, set := range []string{"workload.ignore_env=A,B", "workload.ignore_env=[A, B]"} {
		if spec, err := parseIgnoring("RUN", set); err != nil || !slices.Equal(spec.IgnoreEnv, []string{"A", "B"}) {
			t.Errorf("%s: got %+v, %v", set, spec, err)
		}
	}
}

func TestIgnoreEnvRefusesValuesAndPatterns(t *testing.T) {
	for _, list := range []string{"[RUN=1]", "[MYAPP_*]", "{RUN: 1}", "[[RUN]]"} {
		if _, err := parseIgnoring(list); err == nil || !strings.Contains(err.Error(), "workload.ignore_env") {
			t.Errorf("%s: got %v", list, err)
		}
	}
}
