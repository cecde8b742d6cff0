package matrix

import (
	"maps"
	"testing"
)

func TestBuiltInParamsHaveOneSpelling(t *testing.T) {
	read := func(workload string) map[string]string {
		t.Helper()
		m, err := Parse([]byte("apiVersion: oomfleet/v1\nname: m\naxes: {seq_len: 64}\nworkload: "+workload), Options{})
		if err != nil {
			return nil
		}
		return m.Workload.Params
	}
	for _, same := range [][2]string{
		{"{name: esmfold}", "{name: esmfold, params: {convert: cpu}}"},
		{"{name: esmfold, params: {stem: float32}}", "{name: esmfold, params: {stem: float32, convert: gpu}}"},
		{"{name: esmfold2}", "{name: esmfold2, params: {residues: W, recycles: 3}}"},
	} {
		if a, b := read(same[0]), read(same[1]); a == nil || !maps.Equal(a, b) || a["convert"] != "" {
			t.Errorf("%v: %v and %v", same, a, b)
		}
	}
	if got := read("{name: esmfold, params: {convert: gpu}}"); got["convert"] != "gpu" {
		t.Errorf("convert was lost: %v", got)
	}
	for _, wrong := range []string{"{name: esmfold2, params: {residues: WX}}", "{name: esmfold2, params: {stem: float32}}", "{name: esmfold, params: {dtype: float32}}"} {
		if got := read(wrong); got != nil {
			t.Errorf("%s was accepted as %v", wrong, got)
		}
	}
}
