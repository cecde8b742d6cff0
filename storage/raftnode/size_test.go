package raftnode

import (
	"strings"
	"testing"
)

// A dead member is removed only while this many others are well. A plus marks a server with Join.
func TestSizeThatAClusterIsMeantToHave(t *testing.T) {
	for list, want := range map[string]int{
		"a": 1, "a b+": 1, "a b c": 3, "a b c+": 3, "a b c d": 3, "a b c d+": 3, "a b+ c+ d+": 3, "a b c d e f": 5,
	} {
		var cfg Config
		for entry := range strings.FieldsSeq(list) {
			id, joins := strings.CutSuffix(entry, "+")
			cfg.Servers = append(cfg.Servers, Server{ID: id, Join: joins})
		}
		if got := cfg.minVoters(); got != want {
			t.Errorf("%s: got %d, want %d", list, got, want)
		}
	}
}
