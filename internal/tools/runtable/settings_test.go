package runtable

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAFitThatMissesNamesTheColumnThatMayExplainIt(t *testing.T) {
	const twoCurves = "%s,tokens,vram_gb\n%s,200,4.8\n%s,450,8.1\n%s,700,13.8\n%s,300,9.6\n%s,520,20.2\n%s,610,26.3\n"
	const oneCurve = "%s,tokens,vram_gb\n%s,100,4.1\n%s,300,4.9\n%s,500,6.5\n%s,200,4.4\n%s,400,5.6\n%s,600,7.6\n"
	for _, c := range []struct {
		form, column string
		options      Options
		want         string
	}{
		{twoCurves, "stage score score score design design design", Options{}, "param=stage"},
		{twoCurves, "phase a a a b b c", Options{}, "param=phase"},
		{twoCurves, "Num_Samples 1 1 1 5 5 5", Options{}, "param=numsamples"},
		{twoCurves, "protein a b c d e f", Options{}, ""},
		{twoCurves, "minutes 1 2 2 3 4 5", Options{}, ""},
		{twoCurves, "stage a a a b b b", Options{Columns: []string{"ignore=stage"}}, ""},
		{twoCurves, "stage a a a b b b", Options{Columns: []string{"param=stage"}}, ""},
		{oneCurve, "stage a a a b b b", Options{}, ""},
	} {
		var cells []any
		for cell := range strings.FieldsSeq(c.column) {
			cells = append(cells, cell)
		}
		runs, err := Read(fmt.Appendf(nil, c.form, cells...), c.options)
		if err != nil {
			t.Fatal(err)
		}
		fits, err := runs.SplitGroups()[0].Fit()
		if err != nil {
			t.Fatal(err)
		}
		notes := fits[0].Notes
		at := slices.IndexFunc(notes, func(note string) bool { return strings.Contains(note, "param=") })
		if (at >= 0) != (c.want != "") || (at >= 0 && !strings.Contains(notes[at], c.want)) {
			t.Errorf("%s with %v: got the notes %q, want the hint %q", c.column, c.options.Columns, notes, c.want)
		}
	}
}
