package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
)

func fleetOf(ids ...string) *config.Fleet {
	fleet := &config.Fleet{APIVersion: config.APIVersion, Queue: config.Queue{URL: "nats://127.0.0.1:4222"},
		Traces: config.Traces{Dir: "/srv/traces"}}
	for i, id := range ids {
		fleet.Coordinators = append(fleet.Coordinators, config.Coordinator{ID: id, DataDir: "/srv/" + id,
			Raft: fmt.Sprint("127.0.0.1:", 7300+i), API: fmt.Sprint("http://127.0.0.1:", 7400+i)})
	}
	return fleet
}

func TestConfiguredCoordinatorsAreThoseOfTheFileAsItIsNow(t *testing.T) {
	file := filepath.Join(t.TempDir(), "fleet.yaml")
	atStart := fleetOf("a", "b", "c")
	if err := fleetOf("a", "b", "d").Write(file); err != nil {
		t.Fatal(err)
	}
	if got := listConfigured(file, atStart); !slices.Equal(got, []string{"a", "b", "d"}) {
		t.Errorf("after a replacement: %v", got)
	}
	if err := os.WriteFile(file, []byte("coordinators: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := listConfigured(file, atStart); got != nil {
		t.Errorf("with a broken file: %v", got)
	}
	if got := listConfigured(os.DevNull, atStart); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("without a regular file: %v", got)
	}
}

func TestTokenFileThatCannotBeReadAgainIsAFinding(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	write := func(text string) error { return os.WriteFile(file, []byte(text), 0o600) }
	if err := write("# nobody\n"); err != nil {
		t.Fatal(err)
	}
	tokens, err := apiserver.OpenTokens(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	check := newTokenFileCheck("a", tokens)
	expectAfter := func(err error, cause string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		found := check(t.Context()).Findings
		if len(found) != min(1, len(cause)) || (cause != "" && !strings.Contains(found[0].Detail, cause)) {
			t.Errorf("got %+v, want %q", found, cause)
		}
	}
	expectAfter(write("read grafana never\n"), "line 1")
	expectAfter(write("# nobody\n"), "")
	expectAfter(os.Chmod(file, 0o666), "writable by other users")
	expectAfter(os.Remove(file), "no such file")
	if found := newTokenFileCheck("a", nil)(t.Context()).Findings; len(found) > 0 {
		t.Errorf("without a token file: %+v", found)
	}
}
