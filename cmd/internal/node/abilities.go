package node

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
)

// The services that a leader needs, as coordinators name them to each other.
const (
	serviceQueue = "queue"
	serviceStore = "store"
)

// allServices has the most needed first: a leader can do some work without the store, but none without the queue.
func allServices() []string { return []string{serviceQueue, serviceStore} }

// queueTestWithin leaves a part of raftnode.AbilitiesTimeout for the answer.
const queueTestWithin = 4 * time.Second

// abilities finds out which services a coordinator can use. A leader keeps a service until it is known to fail,
// and a successor has one only if that was just shown. So a doubt never moves the leadership.
type abilities struct {
	queue    *natsq.Queue
	store    *storeWatch
	backends *backends
	// troubles are what the coordinator's own work has run into.
	troubles func() []coordinator.Trouble
}

// lacking returns the services that fail. It writes to one only if the work has had trouble with it.
func (a abilities) lacking(ctx context.Context) (services []string) {
	hasTrouble := func(parts ...coordinator.Part) bool {
		isOfParts := func(t coordinator.Trouble) bool { return slices.Contains(parts, t.Part) }
		return slices.ContainsFunc(a.troubles(), isOfParts)
	}
	queueWorks, store := a.try(ctx, hasTrouble(coordinator.PartQueue),
		hasTrouble(coordinator.PartTraces, coordinator.PartPrograms))
	if !queueWorks {
		services = append(services, serviceQueue)
	}
	if store.err != nil {
		services = append(services, serviceStore)
	}
	return services
}

// proven returns the services that take a write now.
func (a abilities) proven(ctx context.Context) (services []string) {
	queueWorks, store := a.try(ctx, true, true)
	if queueWorks {
		services = append(services, serviceQueue)
	}
	if time.Since(store.wrote) < proofLasts && store.err == nil {
		services = append(services, serviceStore)
	}
	return services
}

func (a abilities) try(ctx context.Context, writeQueue, writeStore bool) (queueWorks bool, store storeState) {
	writeAfter := time.Duration(math.MaxInt64)
	if writeStore {
		writeAfter = 0
	}
	var trying sync.WaitGroup
	trying.Go(func() { store = a.store.look(ctx, writeAfter) })
	queueWorks = a.tryQueue(ctx, writeQueue)
	trying.Wait()
	return queueWorks, store
}

func (a abilities) tryQueue(ctx context.Context, write bool) bool {
	ctx, cancel := context.WithTimeout(ctx, queueTestWithin)
	defer cancel()
	if a.backends.queueRefusal() != nil {
		return false
	}
	err := a.queue.Ping(ctx)
	if err == nil && write {
		err = a.queue.Room(ctx)
	}
	return err == nil || errors.Is(err, queue.ErrFull)
}
