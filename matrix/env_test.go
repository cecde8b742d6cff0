package matrix

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// expandEnv expands a matrix with one size. CONF in the text stands for the allocator's variable.
func expandEnv(env, rest string) (*Expansion, error) {
	source := head + "target: {gpu: NVIDIA H200}\naxes:\n  seq_len: 128\n  driver: 580.1\n  env:" + env + "\n" + rest
	return Expand([]byte(strings.ReplaceAll(source, "CONF", "PYTORCH_CUDA_ALLOC_CONF")), Options{})
}

func listEnvironments(e *Expansion) []string {
	return lists.Map(e.Cells, func(c proto.Cell) string {
		return strings.ReplaceAll(proto.EnvString(c.Env), "PYTORCH_CUDA_ALLOC_CONF", "CONF")
	})
}

func TestEnvIsReadAsPeopleWriteIt(t *testing.T) {
	const expandable, split = "CONF=expandable_segments:True", "CONF=max_split_size_mb:128"
	tests := []struct {
		name, env, rest string
		want            []string
	}{
		{
			name: "quoted values",
			env:  ` {CONF: ["expandable_segments:True", "max_split_size_mb:128"]}`,
			want: []string{expandable, split},
		},
		{
			name: "a value on each line",
			env:  "\n    CONF:\n      - expandable_segments:True\n      - max_split_size_mb:128",
			want: []string{expandable, split},
		},
		{
			name: "unquoted values of one option",
			env:  " {CONF: [max_split_size_mb:128, max_split_size_mb:256]}",
			want: []string{split, "CONF=max_split_size_mb:256"},
		},
		{
			name: "lists multiply, and null is unset",
			env:  " {A: [null, 1], B: [x, y], C: z}",
			want: []string{"A=1 B=x C=z", "A=1 B=y C=z", "B=x C=z", "B=y C=z"},
		},
		{name: "a list beside other items", env: " [{}, {A: [1, 2]}, B=3]", want: []string{"", "A=1", "A=2", "B=3"}},
		{
			name: "a list in a rule",
			env:  " {A: [1, 2, 3]}",
			rest: "exclude: [{env: {A: [1, 3]}}]",
			want: []string{"A=2"},
		},
		{name: "a pod's entry", env: ` {name: CONF, value: "expandable_segments:True"}`, want: []string{expandable}},
		{name: "a pod's entries", env: " [{name: A, value: 1}, {value: 2, name: B}]", want: []string{"A=1 B=2"}},
		{name: "an entry beside the default", env: " [{}, {name: A, value: 1}]", want: []string{"", "A=1"}},
		{
			name: "a repeated name",
			env:  " [{name: A, value: 1}, {name: B, value: x}, {name: A, value: 2}]",
			want: []string{"A=1 B=x", "A=2 B=x"},
		},
		{
			name: "the entries of two pods",
			env:  " [[{name: A, value: 1}, {name: B, value: 2}], [{name: A, values: [3, 4]}]]",
			want: []string{"A=1 B=2", "A=3", "A=4"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e, err := expandEnv(test.env, test.rest)
			if err != nil {
				t.Fatal(err)
			}
			if got := listEnvironments(e); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestBothReadingsOfACommaCanBePasted(t *testing.T) {
	_, err := expandEnv(" {CONF: [expandable_segments:True, max_split_size_mb:128]}", "")
	if err == nil {
		t.Fatal("an ambiguous list was accepted")
	}
	var cells []int
	for _, part := range strings.Split(err.Error(), "write PYTORCH_CUDA_ALLOC_")[1:] {
		reading, _, _ := strings.Cut(part, ". ")
		e, err := expandEnv(" {"+reading+"}", "")
		if err != nil {
			t.Fatalf("%s: %v", reading, err)
		}
		cells = append(cells, len(e.Cells))
	}
	if !slices.Equal(cells, []int{1, 2}) {
		t.Errorf("the readings in %q give %v cells, want 1 and 2", err, cells)
	}
}

func TestBadEnvIsRefused(t *testing.T) {
	var wide []string
	for i := range maxVariables {
		wide = append(wide, fmt.Sprintf("V%d: [1, 2, 3]", i))
	}
	tests := map[string]string{
		" {A: []}":                               "is an empty list",
		" {A: [1, [2]]}":                         "a list among its values",
		` {CONF: [null, "max_split_size_mb:1"]}`: "at least 20",
		" {LD_PRELOAD: [a, b]}":                  "cannot be an axis",
		" [{name: LD_PRELOAD, value: a}]":        "cannot be an axis",
		" [{name: A}]":                           "A has no value",
		" [{name: A, valueFrom: {fieldRef: x}}]": "A has no value",
		" [{name: A, value: 1, name: B}]":        "name is given twice",
		" [{name: A, value: a,b}]":               `write A: "a,b"`,
		" {" + strings.Join(wide, ", ") + "}":    "more than 1000 environments",
	}
	for env, want := range tests {
		_, err := expandEnv(env, "")
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.60s: got %v, want %q", env, err, want)
		}
	}
}

func TestAMisspeltVariableGetsAWarning(t *testing.T) {
	tests := map[string]string{
		"PYTORCH_CUDA_ALOC_CONF=x":              "did you mean PYTORCH_CUDA_ALLOC_CONF?",
		"pytorch_cuda_alloc_conf=x":             "did you mean PYTORCH_CUDA_ALLOC_CONF?",
		"ALLOCATOR=expandable_segments:True":    "did you mean PYTORCH_CUDA_ALLOC_CONF?",
		"CUBLAS_WORKSPACE_CONF=x":               "did you mean CUBLAS_WORKSPACE_CONFIG?",
		"CUDA_MODULES_LOADING=LAZY":             "did you mean CUDA_MODULE_LOADING?",
		"MAX_SPLIT_SIZE_MB=128":                 `PYTORCH_CUDA_ALLOC_CONF: "max_split_size_mb:128"`,
		"OMP_NUM_THREADS=4":                     "",
		"PYTORCH_HIP_ALLOC_CONF=backend:native": "",
	}
	for variable, want := range tests {
		source := head + "target: {gpu: NVIDIA H200}\naxes: {seq_len: 1, driver: 580.1, env: '" + variable + "'}"
		e, err := Expand([]byte(source), Options{})
		if err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
		got := e.Notices.Error()
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", variable, got, want)
		}
	}
}
