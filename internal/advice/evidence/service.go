package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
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

type gpuModel struct {
	origin proto.Origin
	name   string
}

// driverUse counts the GPUs of one model that have one driver.
type driverUse struct {
	online, offline int
	// latest is the offline GPU that was seen last.
	latest *proto.AgentInfo
}

// driversInService returns the drivers of a model's GPUs. It reads the list of GPUs once, however often it is called.
func (f *Fleet) driversInService(origin proto.Origin, gpu string) map[string]*driverUse {
	if f.service == nil && f.Agents != nil {
		f.service = countDrivers(f.Agents())
	}
	return f.service[gpuModel{origin, gpu}]
}

func countDrivers(agents []proto.AgentInfo) map[gpuModel]map[string]*driverUse {
	service := map[gpuModel]map[string]*driverUse{}
	for i := range agents {
		a := &agents[i]
		model, driver := gpuModel{a.Origin, a.Stack.GPU}, a.Stack.Driver
		if driver == "" {
			continue
		}
		if service[model] == nil {
			service[model] = map[string]*driverUse{}
		}
		if service[model][driver] == nil {
			service[model][driver] = &driverUse{}
		}
		use := service[model][driver]
		if a.State != proto.AgentOffline {
			use.online++
			continue
		}
		use.offline++
		if use.latest == nil || cmp.Or(cmp.Compare(a.SeenUnixMS, use.latest.SeenUnixMS), cmp.Compare(use.latest.ID, a.ID)) > 0 {
			use.latest = a
		}
	}
	return service
}

// describeOffline says which GPUs keep a driver in service. It is empty if one of them is online.
func (u *driverUse) describeOffline(driver string) string {
	if u == nil || u.online > 0 {
		return ""
	}
	which := fmt.Sprintf("the GPU of %.64s, offline since %s", cmp.Or(u.latest.Host, string(u.latest.ID)),
		time.UnixMilli(u.latest.SeenUnixMS).UTC().Format("2006-01-02 15:04 UTC"))
	if u.offline > 1 {
		which += fmt.Sprintf(", and %d more (fleetctl agents list --all)", u.offline-1)
	}
	return fmt.Sprintf("driver %s is included only for %s; if that GPU is gone for good, remove it with fleetctl agents forget %.64s", driver, which, u.latest.ID)
}

// ListDrivers expands driver names, which may be shortened versions or "all", into the full versions for a GPU model, sorted.
func (f *Fleet) ListDrivers(names []string, origin proto.Origin, gpu string) (drivers []Driver) {
	swept, named := f.sweptDrivers(origin, gpu), map[string]bool{} // false for a driver that only "all" brings in
	for _, name := range names {
		versions := []string{name}
		if !slices.Contains(swept, name) {
			versions = expandDriver(name, swept, slices.Collect(maps.Keys(f.driversInService(origin, gpu))))
		}
		for _, version := range versions {
			named[version] = named[version] || name != answer.AllDrivers
		}
	}
	for _, version := range slices.Sorted(maps.Keys(named)) {
		d := Driver{Version: version, Odd: strings.Join(f.NotCovered(origin, gpu, []string{version}), "; ")}
		if !named[version] && len(named) > 1 {
			d.KeptBy = f.driversInService(origin, gpu)[version].describeOffline(version)
		}
		drivers = append(drivers, d)
	}
	return drivers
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
	swept := keep(x.allLocked(origin), func(k *known) bool { return k.answers() && k.group.Driver != "" && (gpu == "" || k.group.GPU == gpu) })
	return distinct(swept, driverOf)
}
