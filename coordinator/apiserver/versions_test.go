package apiserver_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// jobFleet is a cluster whose hosts run versions of the command "fold". The test does the leader's work.
type jobFleet struct {
	*cluster
	url    string
	client *api.Client
}

func newJobFleet(t *testing.T) jobFleet {
	c := newCluster(t)
	server := c.serve("n1", nil)
	member := registry.Member{ID: "n1", API: server.URL, CommandVersion: registry.NewestCommandVersion()}
	c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	return jobFleet{c, server.URL, c.clientForEstimates(server)}
}

// jobVersion is a workload whose boundary is fixed + perToken * length.
type jobVersion struct {
	workload        proto.Workload
	fixed, perToken proto.Bytes
}

func foldVersion(name string, fixed, perToken proto.Bytes) jobVersion {
	params := map[string]string{proto.ParamCommand: "python " + name + ".py"}
	return jobVersion{proto.Workload{Name: "fold", Params: params}, fixed * proto.MiB, perToken * proto.MiB}
}

func (v jobVersion) need(length int) proto.Bytes { return v.fixed + v.perToken*proto.Bytes(length) }

const (
	shortest, longest    = 64, 512
	oldDriver, newDriver = "580.1", "590.1"
)

// measure commits a version's results and formulas under a driver.
func (f jobFleet) measure(v jobVersion, driver string, lengths ...int) {
	f.Helper()
	var cells []proto.Cell
	for _, length := range lengths {
		cells = append(cells, cell(length, func(c *proto.Cell) {
			c.Workload = v.workload
			c.Driver = driver
		}))
	}
	f.addSweep(proto.MatrixID(fmt.Sprint("sweep-", f.machine.View().AppliedIndex)), proto.OriginMeasured, cells...)
	set := registry.SetCoefficients{OneSeries: true}
	for _, each := range cells {
		need := v.need(each.SeqLen)
		task := f.recordTensors(proto.OriginMeasured, each, proto.Digest(strings.Repeat("a", 64)), need)
		boundary := proto.Boundary{Boundary: need, LowestPass: need, BandsKnown: true}
		f.settle(proto.OriginMeasured, each, registry.Settlement{State: proto.CellCertified, Boundary: boundary})
		set.Evidence = append(set.Evidence, task.ID)
	}
	record := f.machine.View().Records.Get(registry.KeyOfTask(set.Evidence[0]))
	set.Key = registry.GroupOf(record)
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		set.Models = append(set.Models, proto.Coefficients{Group: record.Group(), QuotaKind: proto.QuotaAllocator,
			Origin: proto.OriginMeasured, Target: target,
			Terms:  []proto.Term{{Name: "fixed", Value: float64(v.fixed)}, {Name: "BL", Value: float64(v.perToken)}},
			Domain: proto.Domain{SeqLen: proto.Range{lengths[0], lengths[len(lengths)-1]}, Batch: proto.Range{1, 1}}})
	}
	f.apply(registry.Command{SetCoefficients: &set})
	f.storeRevisions()
}

// install gives a host a driver and a version.
func (f jobFleet) install(host, driver string, v jobVersion) {
	f.Helper()
	gpu := registry.Sighting{ID: proto.AgentID(host), Host: host, Origin: proto.OriginMeasured, Online: true,
		Stack:    proto.Stack{GPU: card, Driver: driver, CUDA: "13.0", Torch: "2.11.0"},
		Baseline: proto.Baseline{Context: 500 * proto.MiB}}
	f.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{gpu}}})
	agent := registry.AgentJobs{ID: gpu.ID, Commands: map[string]string{"fold": v.workload.Params[proto.ParamCommand]}}
	f.apply(registry.Command{UpdateJobs: &registry.UpdateJobs{Agents: []registry.AgentJobs{agent}}})
	f.storeRevisions()
}

func (f jobFleet) storeRevisions() {
	f.Helper()
	for stage := 0; ; stage++ {
		view := f.machine.View()
		book := revision.Open(view, nil)
		due := book.Due(book.Jobs(view.GroupKeys(), true))
		if len(due) == 0 {
			return
		}
		if stage == revision.Stages {
			f.Fatalf("revisions are still due: %+v", due)
		}
		add := registry.AddRevisions{Seen: view.AppliedIndex, Revisions: due, OneSeries: true}
		f.apply(registry.Command{AddRevisions: &add})
	}
}

// reserve asks for the reserve's formula, which must be one.
func (f jobFleet) reserve(query url.Values) (proto.Coefficients, api.CoefficientList) {
	f.Helper()
	query = maps.Clone(query)
	query.Set("target", proto.TargetReserve)
	query.Set("env", "none")
	list, err := f.client.Coefficients(f.Context(), query)
	if err != nil || len(list.Coefficients) != 1 {
		f.Fatalf("%s gives %+v, %v", query.Encode(), list, err)
	}
	return list.Coefficients[0], list
}

type quotaAnswer struct {
	Cap     proto.Bytes `json:"allocator_cap_bytes"`
	Reasons []proto.Reason
}

func (a quotaAnswer) notCovered() []string {
	return warning.FromReasons(a.Reasons).Only(warning.NotCovered).Messages()
}

func (f jobFleet) quota(driver string, length int) (a quotaAnswer) {
	f.Helper()
	const form = "%s/v1/quota?workload=fold&driver=%s&seq_len=%d&allow_untrusted=true"
	got := f.request("GET", fmt.Sprintf(form, f.url, driver, length), "")
	if err := json.Unmarshal([]byte(got.body), &a); err != nil || a.Cap == 0 {
		f.Fatalf("the quota is %s", got.body)
	}
	return a
}

func withPin(query url.Values, name string, value uint64) url.Values {
	query = maps.Clone(query)
	query.Set(name, strconv.FormatUint(value, 10))
	return query
}

// servedFormula is an answer that a client has pinned.
type servedFormula struct {
	driver  string
	formula proto.Coefficients
	index   uint64
}

func amountsOf(c proto.Coefficients) [2]proto.Bytes {
	return [2]proto.Bytes{c.Bytes(shortest, 1), c.Bytes(longest, 1)}
}

// checkPins reads a formula again by its revision and by its raft index.
func (f jobFleet) checkPins(old servedFormula, inUse []jobVersion) {
	f.Helper()
	query := url.Values{"workload": {"fold"}, "driver": {old.driver}}
	var lack proto.Bytes
	for _, v := range inUse {
		lack = max(lack, v.need(shortest)-old.formula.Bytes(shortest, 1), v.need(longest)-old.formula.Bytes(longest, 1))
	}
	byNumber := withPin(query, "revision", uint64(old.formula.Revision))
	for _, pin := range []url.Values{byNumber, withPin(query, "as_of", old.index), apiserver.PinQuery(old.formula)} {
		got, list := f.reserve(pin)
		if amountsOf(got) != amountsOf(old.formula) {
			f.Fatalf("%s was %v and is %v", pin.Encode(), old.formula.Terms, got.Terms)
		}
		isLow := len(list.TooLow) > 0
		if !pin.Has("param") && isLow != (lack >= proto.MiB) {
			f.Fatalf("%s lacks %d bytes, and says %+v", pin.Encode(), lack, list.TooLow)
		}
	}
}

// checkCovers holds a driver's answers against the versions that run under it.
func (f jobFleet) checkCovers(driver string, inUse []jobVersion) servedFormula {
	f.Helper()
	formula, list := f.reserve(url.Values{"workload": {"fold"}, "driver": {driver}})
	if formula.Revision == 0 || len(list.NotCovered()) > 0 {
		f.Fatalf("driver %s has revision %d, and warns: %v", driver, formula.Revision, list.NotCovered())
	}
	for _, length := range []int{shortest, longest} {
		var need proto.Bytes
		for _, v := range inUse {
			need = max(need, v.need(length))
		}
		quota := f.quota(driver, length)
		if quota.Cap < need || quota.Cap > need+need/10 || len(quota.notCovered()) > 0 {
			f.Fatalf("driver %s needs %s at %d, and the quota is %+v", driver, need, length, quota)
		}
		isTight := formula.Bytes(length, 1) == need
		if formula.Bytes(length, 1) < need || (len(inUse) == 1 && !isTight) {
			f.Fatalf("driver %s needs %s at %d, and the formula is %v", driver, need, length, formula.Terms)
		}
	}
	return servedFormula{driver, formula, list.AppliedIndex}
}

func TestANameMeansWhatTheHostsRunAndPinsKeepTheirTerms(t *testing.T) {
	// The last is the smallest for short inputs, and the largest for long ones.
	versions := []jobVersion{foldVersion("v1", 2000, 2), foldVersion("v2", 3000, 2), foldVersion("v3", 1000, 8)}
	drivers := []string{oldDriver, oldDriver, newDriver}
	for seed := range uint64(3) {
		f := newJobFleet(t)
		random := rand.New(rand.NewPCG(seed, 0))
		running := make([]jobVersion, len(drivers))
		measured := map[int]bool{}
		var served []servedFormula
		for step := range 12 {
			host := step
			version := 0
			if step >= len(drivers) {
				host = random.IntN(len(drivers))
				version = random.IntN(len(versions))
			}
			running[host] = versions[version]
			f.install(fmt.Sprint("node-", host), drivers[host], running[host])
			if !measured[version] {
				measured[version] = true
				f.measure(running[host], oldDriver, shortest, longest)
				f.measure(running[host], newDriver, shortest, longest)
			}
			if step >= len(drivers)-1 {
				served = append(served, f.checkCovers("all", running), f.checkCovers(newDriver, running[2:]),
					f.checkCovers(oldDriver, running[:2]))
			}
			for i := 0; i < len(served); i += 1 + random.IntN(3) {
				inUse := map[string][]jobVersion{"all": running, oldDriver: running[:2], newDriver: running[2:]}
				f.checkPins(served[i], inUse[served[i].driver])
			}
		}
	}
}

func TestRevisionsGoOnAcrossVersionsAndRollbacks(t *testing.T) {
	f := newJobFleet(t)
	small := foldVersion("v1", 1000, 2)
	large := foldVersion("v2", 3000, 2)
	last := map[string]int{}
	for step, v := range []jobVersion{small, large, small, large} {
		f.install("node-0", oldDriver, v)
		if step < 2 {
			f.measure(v, oldDriver, shortest, longest)
		}
		for _, driver := range []string{"all", oldDriver} {
			number := f.checkCovers(driver, []jobVersion{v}).formula.Revision
			if number <= last[driver] {
				t.Errorf("step %d: revision %d of driver %s follows %d", step, number, driver, last[driver])
			}
			last[driver] = number
		}
	}
	view := f.machine.View()
	changes := new(registry.Tally).Changes(view, view.AppliedIndex-1, view.Records)
	if len(changes) != 1 || changes[0].Coefficients.Revision != last[oldDriver] {
		t.Errorf("a watcher hears of the rollback as %+v", changes)
	}
	history, err := f.client.CoefficientHistory(t.Context(), url.Values{"driver": {oldDriver}})
	if err != nil {
		t.Fatal(err)
	}
	newest := history.History[len(history.History)-1]
	const why = "another version of the job: up to 2000 MiB more"
	if newest.Revision != last[oldDriver] || !strings.Contains(newest.Why, why) {
		t.Errorf("the history ends with revision %d: %s", newest.Revision, newest.Why)
	}
	own, _ := f.reserve(url.Values{"driver": {oldDriver}, "param": {"command=python v1.py"}})
	if own.Bytes(longest, 1) != small.need(longest) {
		t.Errorf("a request that names the old command line gets %v", own.Terms)
	}
}

func TestARequestForOneJobKeepsItsParameters(t *testing.T) {
	f := newJobFleet(t)
	variant := func(params map[string]string, fixed proto.Bytes) jobVersion {
		return jobVersion{proto.Workload{Name: "mine:run", Params: params}, fixed * proto.MiB, 2 * proto.MiB}
	}
	first := variant(map[string]string{"width": "2"}, 3000)
	later := variant(nil, 1000)
	f.measure(first, oldDriver, shortest, longest)
	before, _ := f.reserve(url.Values{"driver": {"all"}})
	f.measure(later, oldDriver, shortest, longest)
	for _, driver := range []string{"all", oldDriver} {
		query := url.Values{"driver": {driver}}
		got, list := f.reserve(query)
		if got.Bytes(longest, 1) != first.need(longest) || !strings.Contains(fmt.Sprint(list.Messages()), "width=2") {
			t.Errorf("driver %s has %v, and says %v", driver, got.Terms, list.Messages())
		}
		byNumber := withPin(query, "revision", uint64(before.Revision))
		for _, pin := range []url.Values{byNumber, withPin(query, "as_of", list.AppliedIndex)} {
			if got, list := f.reserve(pin); got.Bytes(longest, 1) != first.need(longest) ||
				strings.Contains(fmt.Sprint(list.Messages()), "width=2") {
				t.Errorf("%s gives %v, and says %v", pin.Encode(), got.Terms, list.Messages())
			}
		}
		query.Set("param", "width=")
		own, _ := f.reserve(query)
		pinned, _ := f.reserve(apiserver.PinQuery(own))
		if own.Bytes(longest, 1) != later.need(longest) || pinned.Bytes(longest, 1) != later.need(longest) {
			t.Errorf("the later variant gets %v, and pinned %v", own.Terms, pinned.Terms)
		}
	}
	all, err := f.client.Coefficients(t.Context(), url.Values{"target": {proto.TargetReserve}})
	if err != nil || len(all.Coefficients) != 2 {
		t.Errorf("a list of all formulas has %d: %v", len(all.Coefficients), err)
	}
}

func TestAJobKeepsItsPlaceWhenItsFirstResultsAreRemoved(t *testing.T) {
	f := newJobFleet(t)
	first := jobVersion{proto.Workload{Name: "mine:run", Params: map[string]string{"width": "2"}}, 3 * proto.GiB, 0}
	later := jobVersion{proto.Workload{Name: "mine:run", Params: map[string]string{"width": "1"}}, proto.GiB, 0}
	f.measure(first, oldDriver, shortest, longest)
	oldest := f.machine.View().SweepList()[0].Matrix.ID
	f.measure(later, newDriver, shortest, longest)
	f.measure(first, newDriver, shortest, longest)
	f.apply(registry.Command{Retract: &registry.Retract{Seen: f.index, Sweeps: []proto.MatrixID{oldest}}})
	f.storeRevisions()
	if got, _ := f.reserve(url.Values{"driver": {"all"}}); !got.Group.Workload.Equal(first.workload) {
		t.Errorf("the request now gets %v", got.Group.Workload.Params)
	}
}

func TestAnUnchangedSweepIsNoRollout(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	night := func(id proto.MatrixID, boundary proto.Bytes) {
		c.sweepOn(id, id != "first", swept{card, oldDriver, boundary}, swept{smallCard, oldDriver, 7 * proto.GiB})
	}
	for _, id := range []proto.MatrixID{"first", "second", "third"} {
		night(id, 7*proto.GiB)
		c.wantRollouts(client)
	}
	for _, id := range []proto.MatrixID{"larger", "fifth", "sixth"} {
		night(id, 8*proto.GiB)
		c.wantRollouts(client, "larger H200 change true")
	}
}

func TestAHostIsNamedAtTheSizesThatItsVersionLacks(t *testing.T) {
	f := newJobFleet(t)
	wide := foldVersion("v1", 1000, 2)
	narrow := foldVersion("v2", 3000, 2)
	f.install("node-0", oldDriver, wide)
	f.measure(wide, oldDriver, shortest, longest)
	f.install("node-1", oldDriver, narrow)
	f.measure(narrow, oldDriver, shortest, 2*shortest)
	if short := f.quota("all", shortest); short.Cap < narrow.need(shortest) || len(short.notCovered()) > 0 {
		t.Errorf("at a size that both have: %+v", short)
	}
	namesOnlyNode1 := func(warnings []string) bool {
		text := strings.Join(warnings, "\n")
		return strings.Contains(text, "node-1") && !strings.Contains(text, "node-0")
	}
	if long := f.quota("all", longest); !namesOnlyNode1(long.notCovered()) {
		t.Errorf("at a size that only the old version has: %+v", long)
	}
	for _, driver := range []string{"all", oldDriver} {
		short, list := f.reserve(url.Values{"driver": {driver}, "seq_len": {fmt.Sprint(shortest)}})
		if short.Bytes(shortest, 1) < narrow.need(shortest) || len(list.NotCovered()) > 0 {
			t.Errorf("driver %s has %v, and warns: %v", driver, short.Terms, list.NotCovered())
		}
		_, list = f.reserve(url.Values{"driver": {driver}, "seq_len": {fmt.Sprint(longest)}})
		if !namesOnlyNode1(list.NotCovered()) {
			t.Errorf("at a size that only the old version has, driver %s warns: %v", driver, list.NotCovered())
		}
	}
}
