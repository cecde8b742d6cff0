package matrix

import (
	"strings"
	"testing"
)

func TestAKeyThatIsNoAxisSaysWhatToDoInstead(t *testing.T) {
	for body, want := range map[string]string{
		`axes: {seq_len: 1, torch: ["2.11", "2.13"]}`:      "--python",
		`axes: {seq_len: 1, PyTorch_versions: [2.11]}`:     "--python",
		`axes: {seq_len: 1, cuda-version: [12.8, 13.0]}`:   "--python",
		`axes: {seq_len: 1, transformers: 5.1}`:            "--python",
		"axes: {seq_len: 1}\ntarget: {torch: 2.13}":        "--python",
		"axes: {seq_len: 1}\nexclude: [{torch: 2.13}]":     "--python",
		`axes: {seq_len: 1, gpus: [H200, L4]}`:             "target.gpu",
		`axes: {seq_len: 1, dtype: [float32, bfloat16]}`:   "as the argument {dtype}",
		`axes: {seq_len: 1, layers: [2, 6]}`:               "axes.params",
		`axes: {seq_len: 1, drivers: [580.95.05, 590.10]}`: `did you mean "driver"`,
	} {
		if _, err := Parse([]byte(head+body), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}
