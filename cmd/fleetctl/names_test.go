package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func countReserves(t *testing.T, document any) (found int) {
	t.Helper()
	switch parts := document.(type) {
	case []any:
		for _, part := range parts {
			found += countReserves(t, part)
		}
	case map[string]any:
		for name, part := range parts {
			found += countReserves(t, part)
			if name == "reserve_bytes" {
				found++
			}
		}
	}
	return found
}

func TestReserveAndBoundaryHaveTheManualsNames(t *testing.T) {
	proteins := filepath.Join(t.TempDir(), "proteins.fasta")
	if err := os.WriteFile(proteins, []byte(">a\n"+strings.Repeat("MKV", 20)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"quota recommend --server none --gpu RTX4090 --seq-len 384 --explain",
		"quota replicas --server none --card-memory 80GB --seq-len 384",
		"quota max-batch --server none --quota 9GiB --seq-len 128",
		"matrix diff testdata/rollout/before.json testdata/rollout/after.json",
		"plan --server none --gpu H200 " + proteins,
	} {
		t.Run(command, func(t *testing.T) {
			out, errs, _ := fleetctl(t, append(strings.Fields(command), "--json")...)
			var document any
			if err := json.Unmarshal([]byte(out), &document); err != nil {
				t.Fatalf("%v: %s", err, errs)
			}
			if countReserves(t, document) == 0 {
				t.Errorf("there is no reserve in %s", out)
			}
		})
	}
}
