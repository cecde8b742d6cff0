package parts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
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

// Versions returns those of some drivers.
func Versions(drivers []Driver) []string {
	return lists.Map(drivers, func(d Driver) string { return d.Version })
}

// ListDrivers expands driver names, which may be shortened versions or "all", into the full versions for a GPU model,
// sorted. The caller must not change the list.
func (f *Fleet) ListDrivers(names []string, origin proto.Origin, gpu string) []Driver {
	key := MemoKey{"drivers", strings.Join(names, ","), origin, gpu}
	return Remember(f, key, func() []Driver { return f.listDrivers(names, origin, gpu) })
}

func (f *Fleet) listDrivers(names []string, origin proto.Origin, gpu string) (drivers []Driver) {
	inService := f.gpusByDriver(origin, gpu)
	swept := f.listSweptDrivers(origin, gpu)
	isNamed := map[string]bool{} // false for a driver that only "all" brings in
	for _, name := range names {
		for _, version := range expandDriver(name, swept, slices.Collect(maps.Keys(inService))) {
			isNamed[version] = isNamed[version] || name != answer.AllDrivers
		}
	}
	for _, version := range slices.Sorted(maps.Keys(isNamed)) {
		d := Driver{Version: version, Odd: f.describeOdd(origin, gpu, version, inService[version])}
		if !isNamed[version] && len(isNamed) > 1 {
			d.KeptBy = describeOffline(inService[version], version)
		}
		drivers = append(drivers, d)
	}
	return drivers
}

// ListDriversInUse returns those that the GPUs of a model have, online or not, sorted.
func (f *Fleet) ListDriversInUse(origin proto.Origin, gpu string) []string {
	return Remember(f, MemoKey{"drivers in use", origin, gpu}, func() []string {
		return slices.Sorted(maps.Keys(f.gpusByDriver(origin, gpu)))
	})
}

// expandDriver returns the drivers that "all" or a version like 580 stands for. An unknown version stands for itself.
func expandDriver(name string, swept, inService []string) []string {
	switch {
	case slices.Contains(swept, name):
		return []string{name}
	case name == answer.AllDrivers && len(inService) > 0:
		return inService
	case name == answer.AllDrivers:
		return swept
	}
	versions := lists.Keep(slices.Concat(swept, inService), func(driver string) bool {
		return driver == name || strings.HasPrefix(driver, name+".")
	})
	if len(versions) == 0 {
		return []string{name}
	}
	return versions
}

// describeOdd names the GPUs with a driver on which any answer may be too low. An agent that is listed as set aside
// counts even if the view's inventory does not know that.
func (f *Fleet) describeOdd(origin proto.Origin, gpu, driver string, agents []proto.AgentInfo) string {
	gaps := f.FindCommonGaps(origin, gpu, driver)
	isNamed := map[proto.AgentID]bool{}
	for _, gap := range gaps.GPUs {
		for _, member := range gap.Members {
			isNamed[member.Agent] = true
		}
	}
	others := lists.Keep(agents, func(a proto.AgentInfo) bool { return !isNamed[a.ID] })
	gaps.GPUs = append(gaps.GPUs, inventory.FindSetAside(others)...)
	return strings.Join(gaps.Warnings().Messages(), "; ")
}

// gpusByDriver returns the GPUs of a model. It reads the list of all GPUs once, however often it is called.
func (f *Fleet) gpusByDriver(origin proto.Origin, gpu string) map[string][]proto.AgentInfo {
	if f.Agents == nil {
		return nil
	}
	byDriver := map[string][]proto.AgentInfo{}
	for _, a := range Remember(f, MemoKey{"GPUs"}, f.Agents) {
		if a.Origin == origin && a.Stack.GPU == gpu && a.Stack.Driver != "" {
			byDriver[a.Stack.Driver] = append(byDriver[a.Stack.Driver], a)
		}
	}
	return byDriver
}

// describeOffline says which GPUs keep a driver in service. It is empty if one of them is online.
func describeOffline(gpus []proto.AgentInfo, driver string) string {
	isOnline := func(a proto.AgentInfo) bool { return a.State != proto.AgentOffline }
	if len(gpus) == 0 || slices.ContainsFunc(gpus, isOnline) {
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
	return fmt.Sprintf("driver %s is included only for %s; if that GPU is gone for good, remove it with "+
		"fleetctl agents forget %.64s", driver, which, latest.ID)
}

// listSweptDrivers returns the drivers that have results on a GPU model, or on any model if gpu is empty.
func (f *Fleet) listSweptDrivers(origin proto.Origin, gpu string) []string {
	swept := lists.Keep(f.ListSweptDrivers(), func(d facts.SweptDriver) bool {
		hasModel := gpu == "" || d.GPU == gpu
		return d.Origin == origin && d.Driver != "" && hasModel
	})
	versionOf := func(d facts.SweptDriver) string { return d.Driver }
	drivers := lists.Distinct(swept, versionOf)
	// Up to release 0.9.0, a matrix could name a branch such as 580 as if it were a driver. Those cells never run.
	isBranch := func(d facts.SweptDriver) bool {
		return !d.IsSettled && !strings.Contains(d.Driver, ".") && isShortFor(d.Driver, drivers)
	}
	return lists.Distinct(slices.DeleteFunc(swept, isBranch), versionOf)
}

// isShortFor reports whether a version is the start of one of some drivers.
func isShortFor(version string, drivers []string) bool {
	return slices.ContainsFunc(drivers, func(driver string) bool { return strings.HasPrefix(driver, version+".") })
}

// IsDriverList reports whether a question's driver is "all", or versions between commas.
func IsDriverList(driver string) bool {
	return driver == answer.AllDrivers || strings.Contains(driver, ",")
}

// namesSeveralDrivers reports whether a question has a list of drivers, or a branch such as 580 of which some versions
// were swept. tables are those of its workload.
func (f *Fleet) namesSeveralDrivers(q answer.Question, tables []*facts.Table) bool {
	isSettledThere := func(t *facts.Table) bool { return t.Group.Driver == q.Driver && t.IsSettled() }
	switch {
	case IsDriverList(q.Driver):
		return true
	case q.Driver == "" || slices.ContainsFunc(tables, isSettledThere):
		return false
	}
	swept := f.listSweptDrivers(q.Origin, "")
	return !slices.Contains(swept, q.Driver) && isShortFor(q.Driver, swept)
}
