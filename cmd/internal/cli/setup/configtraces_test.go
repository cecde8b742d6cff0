package setup

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestCheckMakesAFolderOnlyForANewFleet(t *testing.T) {
	traces := config.Traces{Dir: t.TempDir()}
	if found, err := tryAsAgent(t.Context(), traces, "agent"); err != nil || !strings.Contains(found, "not tested") {
		t.Errorf("for an agent: %q, %v", found, err)
	}
	if _, err := tryBothKeys(t.Context(), traces, "agent", ownFleet{}); !strings.Contains(fmt.Sprint(err), "mount it") {
		t.Errorf("for a coordinator with data: %v", err)
	}
	if made, _ := os.ReadDir(traces.Dir); len(made) > 0 {
		t.Errorf("the mount point holds %v", made)
	}
	found, err := tryBothKeys(t.Context(), traces, "agent", ownFleet{isNew: true})
	if err != nil || !strings.Contains(found, "is new") {
		t.Errorf("for a new fleet: %q, %v", found, err)
	}
}

func TestCheckFailsForTheStoreOfAnotherFleet(t *testing.T) {
	traces := config.Traces{Dir: t.TempDir()}
	store, err := openTraces(t.Context(), traces, "", true)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(own ownFleet, passes bool, want string) {
		t.Helper()
		found, err := tryBothKeys(t.Context(), traces, "agent", own)
		if (err == nil) != passes || !strings.Contains(fmt.Sprint(found, err), want) {
			t.Errorf("%+v: got %q and %v, want %q", own, found, err, want)
		}
	}
	if err := store.Mark(t.Context(), "staging"); err != nil {
		t.Fatal(err)
	}
	expect(ownFleet{id: "staging"}, true, "marked by the fleet staging")
	expect(ownFleet{isNew: true}, true, "staging uses this store already")
	expect(ownFleet{id: "production"}, false, "belongs to the fleet staging")
	later := time.Now().Add(time.Hour) // as in a copy of the store
	err = errors.Join(store.Mark(t.Context(), "production"), os.Chtimes(traces.Dir+"/fleets/staging.txt", later, later))
	if err != nil {
		t.Fatal(err)
	}
	expect(ownFleet{id: "staging"}, true, "shared by the fleets staging and production")
	expect(ownFleet{id: "production"}, false, "belongs to the fleet staging")
}
