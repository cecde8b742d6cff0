package runtable

import (
	"strings"
	"testing"
)

func TestRowThatBeginsWithAHashIsNoComment(t *testing.T) {
	for _, separator := range []string{",", ";", "\t", " "} {
		for _, cell := range []string{"#N/A", "#DIV/0!", "#NAME?", "#BEZUG!"} {
			text := strings.ReplaceAll(plainTable+cell+",1,2000,3000\n", ",", separator)
			if _, err := Read([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), "line 5") {
				t.Errorf("%q before %q: %v", cell, separator, err)
			}
		}
	}
	if rows := mustRead(t, plainTable+"#512,1,2000,3000\n", Options{}).Rows; len(rows) != 3 {
		t.Errorf("a row that was commented out is among %d", len(rows))
	}
}

func TestNumbersOfJSONNameAGroupAsWritten(t *testing.T) {
	g := mustRead(t, `{"seq_len": 96, "process_mib": 1900, "recycles": 3.0, "torch": 2.11}`, Options{}).Groups[0]
	if g.Workload.Params["recycles"] != "3" || g.Torch != "2.11" {
		t.Errorf("the group is %+v", g)
	}
}

func TestAdviceForAnAmbiguousMarkReadsItAsItSays(t *testing.T) {
	for cell, want := range map[string]string{"1.234": "--decimal point if it has decimals", "1,234": "--decimal comma if it has decimals"} {
		if _, err := Read([]byte("seq_len;peak_allocated_mib\n96;"+cell+"\n"), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", cell, err)
		}
	}
}

func TestRowWithANumberLabelIsARun(t *testing.T) {
	for _, separator := range []string{",", ";", "\t", " "} {
		for _, first := range []string{"source", "#"} {
			text := strings.ReplaceAll(first+",seq_len,process_gib\nj12,128,18\n#13,256,21\n# slow, but \"fine\n#j14,384,24\n", ",", separator)
			got := mustRead(t, text, Options{})
			if len(got.Rows) != 2 || got.Rows[1].Point.SeqLen != 256 || separator != " " && !strings.Contains(strings.Join(got.Taken, "\n"), "line 5 (commented out") {
				t.Errorf("%q: %+v", text, got)
			}
		}
	}
}

func TestEnvNeedsValidNames(t *testing.T) {
	if _, err := Read([]byte(`{"seq_len": 96, "process_mib": 1900, "env": {"A;B": "1"}}`), Options{}); err == nil || !strings.Contains(err.Error(), "environment variable") {
		t.Error(err)
	}
}

func TestErrorCellsAreNamed(t *testing.T) {
	for cell, named := range map[string]bool{"#DIV/0!": true, "#N/A": true, "#VALUE!": true, "inf": true, "NaN": true, "": false, "-": false} {
		got := mustRead(t, "seq_len,peak_allocated_mib,process_mib\n96,1000,1900\n128,"+cell+",2000\n", Options{})
		if notes := strings.Join(got.Taken, "\n"); len(got.Rows) != 2 || strings.Contains(notes, cell+" in peak_allocated_mib on line 3") != named {
			t.Errorf("%q: %s", cell, notes)
		}
	}
}
