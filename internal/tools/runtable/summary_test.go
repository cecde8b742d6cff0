package runtable

import "testing"

func TestASummaryOfTheRunsIsNoRun(t *testing.T) {
	const runs = "name;length;peak_mb\na;100;900\nb;250;1400\nc;1100;5000\n"
	for last, want := range map[string]int{
		"Average;483;2433\n":                  3,
		"Mean:;483,33;2433\n":                 3,
		"Total;1450;7300\nMedian;250;1400\n":  3,
		"Average;;2433\n":                     3,
		"average;350;1700\n":                  4,
		"mean;350;1700\nmean;450;2250\n":      5,
		"a run of the mean length;483;2433\n": 4,
	} {
		if got := len(mustRead(t, runs+last, Options{}).Rows); got != want {
			t.Errorf("%q: %d runs, want %d", last, got, want)
		}
	}
}
