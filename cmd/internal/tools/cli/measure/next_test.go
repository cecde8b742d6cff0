package measure

import (
	"strings"
	"testing"
)

func TestSuggestVary(t *testing.T) {
	for command, want := range map[string]string{
		"t.py --eval-batch-size 9 --batchSize 64": "2,4,6 -- t.py --eval-batch-size 9 --batchSize '{batch}'",
		"t.py data.batch_size=8 $HOME":            "1,2,3 -- t.py 'data.batch_size={batch}' '$HOME'",
		"t.py -b 2":                               "already small",
		"t.py 40 -b":                              "t.py 40 -b  # put {batch}",
	} {
		if got, _ := suggestVary(strings.Fields(command)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}
