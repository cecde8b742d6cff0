package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
)

// Driver is a driver version that an answer must hold for.
type Driver struct {
	Version string
	// KeptBy is set if the driver is in the answer only because of offline GPUs. It is a sentence that names them.
	KeptBy string
	// Odd names the GPUs with this driver on which any answer may be too low, or is "". Answers have it in NotCovered.
	Odd string
}

// ListDrivers expands driver names, which may be shortened versions or "all", into the full versions for a GPU model,
// sorted. The caller must not change the list.
func (f *Fleet) ListDrivers(names []string, origin proto.Origin, gpu string) []Driver {
	return remember(&f.Data, memoKey{"drivers", strings.Join(names, ","), origin, gpu}, func() []Driver { return f.listDrivers(names, origin, gpu) })
}

func (f *Fleet) listDrivers(names []string, origin proto.Origin, gpu string) (drivers []Driver) {
	inService := f.gpusByDriver(origin, gpu)
	swept, named := f.sweptDrivers(origin, gpu), map[string]bool{} // false for a driver that only "all" brings in
	for _, name := range names {
		versions := []string{name}
		if !slices.Contains(swept, name) {
			versions = expandDriver(name, swept, slices.Collect(maps.Keys(inService)))
		}
		for _, version := range versions {
			named[version] = named[version] || name != answer.AllDrivers
		}
	}
	for _, version := range slices.Sorted(maps.Keys(named)) {
		d := Driver{Version: version, Odd: f.describeOdd(origin, gpu, version, inService[version])}
		if !named[version] && len(named) > 1 {
			d.KeptBy = describeOffline(inService[version], version)
		}
		drivers = append(drivers, d)
	}
	return drivers
}

// describeOdd names the GPUs with a driver on which any answer may be too low. An agent that is listed as set aside
// counts even if the view's inventory does not know that.
func (f *Fleet) describeOdd(origin proto.Origin, gpu, driver string, agents []proto.AgentInfo) string {
	gaps := f.FindCommonGaps(origin, gpu, driver)
	named := map[proto.AgentID]bool{}
	for _, uncovered := range gaps.GPUs() {
		named[uncovered.Agent] = true
	}
	others := lists.Keep(agents, func(a proto.AgentInfo) bool { return !named[a.ID] })
	gaps = append(gaps, inventory.FindSetAside(others)...)
	return strings.Join(gaps.Warnings(), "; ")
}

// gpusByDriver returns the GPUs of a model. It reads the list of all GPUs once, however often it is called.
func (f *Fleet) gpusByDriver(origin proto.Origin, gpu string) map[string][]proto.AgentInfo {
	if f.Agents == nil {
		return nil
	}
	byDriver := map[string][]proto.AgentInfo{}
	for _, a := range remember(&f.Data, memoKey{"GPUs"}, f.Agents) {
		if a.Origin == origin && a.Stack.GPU == gpu && a.Stack.Driver != "" {
			byDriver[a.Stack.Driver] = append(byDriver[a.Stack.Driver], a)
		}
	}
	return byDriver
}

// describeOffline says which GPUs keep a driver in service. It is empty if one of them is online.
func describeOffline(gpus []proto.AgentInfo, driver string) string {
	if len(gpus) == 0 || slices.ContainsFunc(gpus, func(a proto.AgentInfo) bool { return a.State != proto.AgentOffline }) {
		return ""
	}
	latest := slices.MaxFunc(gpus, func(a, b proto.AgentInfo) int {
		return cmp.Or(cmp.Compare(a.SeenUnixMS, b.SeenUnixMS), cmp.Compare(b.ID, a.ID))
	})
	which := fmt.Sprintf("the GPU of %.64s, offline since %s", cmp.Or(latest.Host, string(latest.ID)),
		time.UnixMilli(latest.SeenUnixMS).UTC().Format("2006-01-02 15:04 UTC"))
	if len(gpus) > 1 {
		which += fmt.Sprintf(", and %d more (fleetctl agents list --all)", len(gpus)-1)
	}
	return fmt.Sprintf("driver %s is included only for %s; if that GPU is gone for good, remove it with fleetctl agents forget %.64s", driver, which, latest.ID)
}

// expandDriver returns the drivers that "all" or a version like 580 stands for. An unknown version stands for itself.
func expandDriver(name string, swept, inService []string) []string {
	switch {
	case name == answer.AllDrivers && len(inService) > 0:
		return inService
	case name == answer.AllDrivers:
		return swept
	}
	versions := slices.DeleteFunc(slices.Concat(swept, inService), func(driver string) bool { return driver != name && !strings.HasPrefix(driver, name+".") })
	if len(versions) == 0 {
		return []string{name}
	}
	return versions
}

// sweptDrivers lists the drivers that have results on a GPU model, or on any model if gpu is empty.
func (f *Fleet) sweptDrivers(origin proto.Origin, gpu string) []string {
	x := f.lockIndex()
	defer x.mu.Unlock()
	swept := lists.Keep(x.allLocked(origin), func(k *known) bool { return k.answers() && k.group.Driver != "" && (gpu == "" || k.group.GPU == gpu) })
	drivers := lists.Distinct(swept, driverOf)
	// Up to release 0.9.0, a matrix could name a branch such as 580 as if it were a driver. Those cells never run.
	isBranch := func(k *known) bool {
		return !k.settled() && !strings.Contains(k.group.Driver, ".") && isShortFor(k.group.Driver, drivers)
	}
	return lists.Distinct(slices.DeleteFunc(swept, isBranch), driverOf)
}
