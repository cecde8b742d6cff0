package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
)

// markingFleet is a coordinator over a trace store in a folder, of whose duties only that for the marks runs.
type markingFleet struct {
	*fleet
	*Coordinator
	store *trace.Store
	stop  func()
}

func newMarkingFleet(t *testing.T, folder string) markingFleet {
	m := newFleetWithoutMembers(t, folder)
	m.announce(t)
	return m
}

func newFleetWithoutMembers(t *testing.T, folder string) markingFleet {
	driver, err := dir.New(folder)
	if err != nil {
		t.Fatal(err)
	}
	m := markingFleet{fleet: newFleet(t), store: trace.NewStore(driver)}
	deps := Deps{Registry: m.fleet.registry, Queue: m.fleet.queue, Traces: m.fleet.traces, Garbage: m.store}
	if m.Coordinator, err = New(Config{}, deps); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var duty sync.WaitGroup
	duty.Go(func() { m.upkeep.KeepMarked(ctx) }) //nolint:errcheck // it returns none
	m.stop = func() {
		cancel()
		duty.Wait()
	}
	t.Cleanup(m.stop)
	return m
}

func (m markingFleet) announce(t *testing.T) {
	member := registry.Member{ID: "a", API: "http://a", CommandVersion: registry.NewestCommandVersion()}
	command := registry.Command{Version: 1, SetMember: &registry.SetMember{Member: member}}
	if _, err := m.fleet.registry.Propose(t.Context(), command); err != nil {
		t.Fatal(err)
	}
}

func (m markingFleet) id() string { return m.fleet.registry.View().StoreMark() }

// expectMarks lets some time pass, and then looks at the store.
func (m markingFleet) expectMarks(t *testing.T, after time.Duration, want ...string) {
	t.Helper()
	<-time.After(after)
	slices.Sort(want)
	got, err := m.store.Fleets(t.Context())
	if slices.Sort(got); !slices.Equal(got, want) || err != nil {
		t.Errorf("the marks are %q (%v), want %q", got, err, want)
	}
}

func (m markingFleet) collectAll(t *testing.T, r CollectRequest) (Collection, error) {
	if _, err := m.begin(nil).Round(t.Context(), true); err != nil { // it finds that no report waits
		t.Fatal(err)
	}
	r.Keep = upkeep.LeastKeep
	r.Force = true
	return m.Collect(t.Context(), r)
}

func (m markingFleet) expectToShareWith(t *testing.T, other markingFleet) {
	t.Helper()
	_, err := m.collectAll(t, CollectRequest{})
	if !errors.As(err, new(*RefusedError)) || !strings.Contains(err.Error(), "--forget-fleet "+other.id()) {
		t.Errorf("a collection in a shared store: %v", err)
	}
	if others := m.OtherFleets(); !slices.Equal(others, []string{other.id()}) {
		t.Errorf("the other fleets are %q", others)
	}
}

func TestNoFleetDeletesAnothersTraces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := t.TempDir()
		staging := newMarkingFleet(t, folder)
		production := newMarkingFleet(t, folder)
		staging.expectMarks(t, time.Minute)
		staging.fleet.submit(staging.Coordinator, "[128]")
		production.fleet.submit(production.Coordinator, "[128]")
		staging.expectMarks(t, time.Second, staging.id(), production.id())

		unused, err := staging.store.PutEvidence(t.Context(), proto.Result{})
		old := time.Now().Add(-30 * day)
		path := filepath.Join(folder, "evidence", string(unused)+".json")
		if err := errors.Join(err, os.Chtimes(path, old, old)); err != nil {
			t.Fatal(err)
		}
		staging.expectToShareWith(t, production)
		production.expectToShareWith(t, staging)
		for _, wrong := range []string{"mistyped", production.id(), staging.id() + ",mistyped"} {
			_, err := production.collectAll(t, CollectRequest{ForgetFleet: wrong})
			if !errors.As(err, new(*RefusedError)) {
				t.Errorf("forgetting %s: %v", wrong, err)
			}
		}
		got, err := production.collectAll(t, CollectRequest{ForgetFleet: staging.id(), DryRun: true})
		if got.Found != 1 || err != nil {
			t.Errorf("a dry run finds %d objects: %v", got.Found, err)
		}
		staging.expectMarks(t, 0, staging.id(), production.id())
		got, err = production.collectAll(t, CollectRequest{ForgetFleet: staging.id()})
		if got.Removed != 1 || err != nil {
			t.Errorf("%d objects were removed: %v", got.Removed, err)
		}
		staging.expectMarks(t, 0, production.id())
		staging.expectMarks(t, 2*time.Minute, staging.id(), production.id()) // it has not left after all
	})
}

func TestARestoredFleetTakesOverTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := t.TempDir()
		lost := newFleetWithoutMembers(t, folder) // so it gets no id yet
		lost.fleet.submit(lost.Coordinator, "[128]")
		lost.expectMarks(t, time.Minute)
		withoutID := lost.fleet.registry.View()
		lost.announce(t)
		<-time.After(time.Second)
		lost.expectMarks(t, 0, lost.id())
		lost.stop()

		last := lost.id()
		for _, backup := range []registry.View{lost.fleet.registry.View(), withoutID} {
			emptied := newMarkingFleet(t, folder)
			emptied.expectMarks(t, time.Minute, last)
			if others := emptied.OtherFleets(); !slices.Equal(others, []string{last}) {
				t.Errorf("before the restore, the other fleets are %q", others)
			}
			emptied.fleet.submit(emptied.Coordinator, "[256]")
			emptied.expectMarks(t, time.Second, last, emptied.id())
			if err := emptied.fleet.registry.Restore(backup); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second)
			emptied.expectMarks(t, 0, emptied.id())
			if id := emptied.fleet.registry.View().FleetID; id != lost.id() || len(emptied.OtherFleets()) > 0 {
				t.Errorf("it is %s, beside %q, and was %s", id, emptied.OtherFleets(), lost.id())
			}
			emptied.stop()
			last = emptied.id()
		}
	})
}

func TestAFleetAndItsRestoredCopyKeepEachOthersTraces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := t.TempDir()
		production := newMarkingFleet(t, folder)
		production.fleet.submit(production.Coordinator, "[128]")
		<-time.After(time.Second)
		staging := newMarkingFleet(t, folder)
		if err := staging.fleet.registry.Restore(production.fleet.registry.View()); err != nil {
			t.Fatal(err)
		}
		<-time.After(2 * time.Minute)
		for range 30 { // neither removes the other's mark again
			staging.expectMarks(t, 5*time.Second, production.id(), staging.id())
		}
		staging.expectToShareWith(t, production)
		production.expectToShareWith(t, staging)
	})
}

func TestHealMakesNoStoreInAFolderThatIsNotMounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := filepath.Join(t.TempDir(), "traces")
		m := newMarkingFleet(t, folder)
		m.fleet.submit(m.Coordinator, "[128]")
		if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o755)); err != nil {
			t.Fatal(err)
		}
		for _, dryRun := range []bool{true, false} {
			if _, err := m.Heal(t.Context(), dryRun); !errors.As(err, new(*RefusedError)) {
				t.Errorf("dry run %v: %v", dryRun, err)
			}
		}
		_, err := m.HealInNewStore(t.Context(), true)
		<-time.After(2 * time.Minute)
		if made, _ := os.ReadDir(folder); len(made) > 0 || err != nil {
			t.Errorf("the mount point holds %v (%v)", made, err)
		}
		if got, err := m.HealInNewStore(t.Context(), false); got.MadeFolder != folder || err != nil {
			t.Errorf("made %q: %v", got.MadeFolder, err)
		}
		m.expectMarks(t, time.Minute, m.id())
	})
}
