package jobchange

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Survey holds the results of one view against the jobs that the GPUs' agents have. It remembers what it has worked
// out, and is safe for concurrent use.
type Survey struct {
	view registry.View
	list func() []Deployment

	mu sync.Mutex // guards the rest
	// records has the cells of each workload that was asked about, by its name and then by jobKey.
	records  map[string]map[string][]*registry.Record
	sortings map[cellsKey]sorting
}

// NewSurvey returns the survey of a view.
func NewSurvey(v registry.View) *Survey {
	s := &Survey{view: v, records: map[string]map[string][]*registry.Record{}, sortings: map[cellsKey]sorting{}}
	s.list = sync.OnceValue(s.findAll)
	return s
}

// View returns the view that the survey is of.
func (s *Survey) View() registry.View { return s.view }

// Deployment is the GPUs of one stack whose agents have the same copy of a job.
type Deployment struct {
	Origin proto.Origin
	// Stack has the GPU model, the driver, and the agents' torch if the job uses that.
	Stack proto.Stack
	// InstalledJob is that of the first GPU.
	registry.InstalledJob
	GPUs []*registry.GPU
	*Cells
}

type deploymentKey struct {
	stack   proto.Stack
	job     proto.JobID
	version string
	status  registry.JobStatus
	copy    proto.CopyID
}

// cellsKey also has the version that the GPU had before.
type cellsKey struct {
	deploymentKey
	earlierJob     proto.JobID
	earlierVersion string
}

func (d Deployment) key() deploymentKey {
	return deploymentKey{d.Stack, d.JobID(), d.Workload.JobVersion(), d.Status, d.State.Copy}
}

// JobID returns the id of the job, with the command line that these agents have.
func (d Deployment) JobID() proto.JobID { return d.Workload.JobID(d.Origin) }

// Pool returns the queue of the GPUs.
func (d Deployment) Pool() proto.Pool { return d.Stack.Pool(d.Origin) }

// Hosts returns a name for each GPU.
func (d Deployment) Hosts() []string {
	return lists.Map(d.GPUs, func(gpu *registry.GPU) string { return cmp.Or(gpu.Host, string(gpu.ID)) })
}

// stackFor returns what the results of a job depend on.
func stackFor(w proto.Workload, of proto.Stack) proto.Stack {
	stack := proto.Stack{GPU: of.GPU, Driver: of.Driver}
	if w.UsesAgentsTorch() {
		stack.Torch = of.Torch
		stack.CUDA = of.CUDA
	}
	return stack
}

// Find returns the deployment of one GPU, whose agent has a job.
func (s *Survey) Find(gpu *registry.GPU, has registry.InstalledJob) Deployment {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, key := s.openLocked(gpu, has)
	d.Cells = s.sortLocked(key)
	return d
}

// openLocked returns a GPU's deployment without its cells, and the key of its sorting.
func (s *Survey) openLocked(gpu *registry.GPU, has registry.InstalledJob) (Deployment, cellsKey) {
	d := Deployment{Origin: gpu.Origin, Stack: stackFor(has.Workload, gpu.Stack), InstalledJob: has}
	d.GPUs = []*registry.GPU{gpu}
	earlier, _ := s.view.EarlierJobOn(gpu.ID, has.Workload)
	key := cellsKey{d.key(), earlier.JobID(d.Origin), earlier.JobVersion()}
	if _, isOpen := s.sortings[key]; !isOpen {
		cellsOf := jobOnPool{d.Origin, d.Stack.GPU, d.Stack.Driver, jobKey(d.Workload)}
		s.sortings[key] = sorting{deployment: d, earlier: earlier, cellsOf: cellsOf}
	}
	return d, key
}

func (s *Survey) sortLocked(key cellsKey) *Cells {
	sorted := s.sortings[key]
	if sorted.cells == nil {
		sorted.cells = sortCells(s.view, sorted.deployment, sorted.earlier, s.listRecordsLocked(sorted.deployment))
		s.sortings[key] = sorted
	}
	return sorted.cells
}

// FindAgent is Find for an agent's announcement, which may be newer than the view. It returns false if the agent lacks
// the job that w is a version of.
func (s *Survey) FindAgent(a proto.AgentInfo, w proto.Workload) (Deployment, bool) {
	has := Installed(s.view, a, w)
	if has.Status == registry.JobAbsent {
		return Deployment{}, false
	}
	gpu := registry.GPU{Sighting: registry.Sighting{ID: a.ID, Origin: a.Origin, Host: a.Host, Stack: a.Stack}}
	return s.Find(&gpu, has), true
}

// isSurveyed is false for nil, for check runs, for the cells of spot checks, and for reported sizes until they have a
// result.
func isSurveyed(v registry.View, r *registry.Record) bool {
	if r == nil || len(r.Sweeps) == 0 || r.Recheck != nil {
		return false
	}
	isFinished := r.InForce().Settled != nil && HasResult(r)
	return isFinished || !v.IsOnlyReported(r)
}

// listRecordsLocked returns the surveyed cells of all versions of a deployment's job on its GPU model and driver.
func (s *Survey) listRecordsLocked(d Deployment) []*registry.Record {
	name := d.Workload.Name
	if _, known := s.records[name]; !known {
		byJob := map[string][]*registry.Record{}
		for _, r := range s.view.Records.All() {
			if r.Cell.Workload.Name == name && isSurveyed(s.view, r) {
				key := jobKey(r.Cell.Workload)
				byJob[key] = append(byJob[key], r)
			}
		}
		s.records[name] = byJob
	}
	return lists.Keep(s.records[name][jobKey(d.Workload)], d.isOnStack)
}

func (d Deployment) isOnStack(r *registry.Record) bool {
	return r.Key.Origin == d.Origin && r.Cell.GPU == d.Stack.GPU && r.Cell.Driver == d.Stack.Driver
}

// jobKey is equal for two workloads that differ at most in their command line and version.
func jobKey(w proto.Workload) string {
	params := w.WithoutVersion().Params
	texts := []string{w.Name}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		texts = append(texts, name, params[name])
	}
	return strings.Join(texts, "\x00")
}

// List returns the deployments of every job that was swept, on all GPUs whose agents say which jobs they have.
// Nobody may change it.
func (s *Survey) List() []Deployment { return s.list() }

func (s *Survey) findAll() (all []Deployment) {
	v := s.view
	if len(v.Jobs.Agents) == 0 {
		return nil
	}
	ids := slices.Sorted(maps.Keys(v.Jobs.Agents))
	for _, job := range listSweptJobs(v) {
		positions := map[deploymentKey]int{}
		for _, id := range ids {
			gpu := v.Inventory.GPUs[id]
			has := v.JobOn(id, job.workload)
			if gpu == nil || gpu.Origin != job.origin || has.Status == registry.JobAbsent {
				continue
			}
			d := s.Find(gpu, has)
			if at, listed := positions[d.key()]; listed {
				all[at].GPUs = append(all[at].GPUs, gpu)
				continue
			}
			positions[d.key()] = len(all)
			all = append(all, d)
		}
	}
	return all
}

type sweptJob struct {
	origin   proto.Origin
	workload proto.Workload
}

// listSweptJobs returns one version of each job, in the order in which they were first swept.
func listSweptJobs(v registry.View) (jobs []sweptJob) {
	seen := map[proto.JobID]bool{}
	for _, sweep := range sortSweeps(slices.Collect(maps.Values(v.Sweeps))) {
		for _, w := range v.JobsOf(sweep) {
			if id := w.WithoutVersion().JobID(sweep.Origin); !seen[id] {
				seen[id] = true
				jobs = append(jobs, sweptJob{sweep.Origin, w})
			}
		}
	}
	return jobs
}

// sortSweeps sorts the oldest to the front.
func sortSweeps(sweeps []*registry.Sweep) []*registry.Sweep {
	slices.SortFunc(sweeps, func(a, b *registry.Sweep) int { return cmp.Compare(a.Index, b.Index) })
	return sweeps
}

// DescribeChange names the files and packages that have changed on a deployment's first GPU. other is the version to
// compare with if that GPU is not known to have had another.
func (s *Survey) DescribeChange(d Deployment, other proto.Workload) string {
	v := s.view
	has := d.InstalledJob
	earlier, hadAnother := v.EarlierJobOn(d.GPUs[0].ID, d.Workload)
	switch {
	case has.Status == registry.JobChanged:
		other = has.Workload
	case len(d.Unchecked) > 0:
		other = has.Workload
		before := v.Jobs.Known[d.JobID()].VersionedCopy(has.Previous)
		if before == nil || before.Version != other.JobVersion() {
			has.Previous = findMaker(d.Unchecked[0]).Copy
		}
	case hadAnother:
		other = earlier
	}
	return v.Jobs.DescribeChange(d.Origin, other, has)
}
