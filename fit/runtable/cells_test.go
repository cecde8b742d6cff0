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
	for cell, want := range map[string]string{"1.234": "--decimal point if the mark is a decimal one", "1,234": "--decimal comma if the mark is a decimal one"} {
		if _, err := Read([]byte("seq_len;peak_allocated_mib\n96;"+cell+"\n"), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", cell, err)
		}
	}
}
