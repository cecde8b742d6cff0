package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// policyPatience is how long a policy may take to check a changed job, or to start its sweep, before somebody should
// look. A harmless edit raises no alarm within that time.
const policyPatience = 15 * time.Minute

// ChangedJob is a job that some online hosts have in a version which no sweep is for.
type ChangedJob struct {
	// Sweep is the job's newest on those hosts' GPU model and driver.
	Sweep    *registry.Sweep
	Workload string
	// Changed says what is new on the first of the hosts.
	Changed string
	Hosts   []string
}

// sweptJob has the versions of one job that were swept on one GPU model and driver, and the last such sweep.
type sweptJob struct {
	versions map[versionKey]bool
	last     proto.Workload
	sweep    *registry.Sweep
}

// FindChangedJobs returns the jobs that wait for an operator to measure them again, one for each matrix name.
func FindChangedJobs(v registry.View, now time.Time) (changed []ChangedJob) {
	if v.Jobs.Index == 0 {
		return nil
	}
	swept := listSweptJobs(v)
	var policies Policies
	positions := map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(v.Jobs.Agents)) {
		gpu := v.Inventory.GPUs[id]
		if gpu == nil || !gpu.Online {
			continue
		}
		isRecent := now.Sub(v.Jobs.Agents[id].Updated) < policyPatience
		for _, job := range swept[gpu.Stack.Pool(gpu.Origin)] {
			has := v.JobOn(id, job.last)
			if !job.lacks(has) || (isRecent && policies.coversJob(v, gpu, job.last)) {
				continue
			}
			if _, listed := positions[job.sweep.Name]; !listed {
				positions[job.sweep.Name] = len(changed)
				what := v.Jobs.DescribeChange(gpu.Origin, job.last, has)
				changed = append(changed, ChangedJob{Sweep: job.sweep, Workload: job.last.Name, Changed: what})
			}
			found := &changed[positions[job.sweep.Name]]
			found.Hosts = append(found.Hosts, cmp.Or(gpu.Host, string(id)))
		}
	}
	return changed
}

// lacks reports whether an agent is known to have a version of the job that was not swept.
func (j *sweptJob) lacks(has registry.InstalledJob) bool {
	origin := j.sweep.Origin
	switch has.Status {
	case registry.JobChanged:
		return true
	case registry.JobKnown:
		return !j.versions[versionKeyOf(origin, has.Workload)]
	case registry.JobUnreported: // only its command line is known
		return !slices.ContainsFunc(slices.Collect(maps.Keys(j.versions)), func(swept versionKey) bool {
			return swept.job == has.Workload.JobID(origin)
		})
	}
	return false
}

// listSweptJobs returns the jobs of each GPU model and driver. Sweeps that were cut short measure no version.
func listSweptJobs(v registry.View) map[proto.Pool][]*sweptJob {
	byPool := map[proto.Pool][]*sweptJob{}
	for _, s := range byIndex(v) {
		isWhole := !s.Cancelled && !WasAbandoned(v, s)
		for _, on := range v.StacksOf(s) {
			w := versionOn(v, s, proto.Stack{GPU: on.GPU, Driver: on.Driver})
			pool := proto.PoolOf(s.Origin, on.GPU, on.Driver)
			at := slices.IndexFunc(byPool[pool], func(j *sweptJob) bool {
				return j.last.WithoutVersion().Equal(w.WithoutVersion())
			})
			if at < 0 && s.Cancelled {
				continue
			}
			if at < 0 {
				at = len(byPool[pool])
				byPool[pool] = append(byPool[pool], &sweptJob{versions: map[versionKey]bool{}, last: w, sweep: s})
			}
			if job := byPool[pool][at]; isWhole {
				job.versions[versionKeyOf(s.Origin, w)] = true
				job.last = w
				job.sweep = s
			}
		}
	}
	return byPool
}

// coversJob reports whether a policy in force is for a job on a GPU.
func (p *Policies) coversJob(v registry.View, gpu *registry.GPU, w proto.Workload) bool {
	return slices.ContainsFunc(p.InForce(v), func(policy Policy) bool {
		isForJob := WorkloadOf(v, v.Sweeps[policy.Sweep.ID]).WithoutVersion().Equal(w.WithoutVersion())
		return isForJob && policy.Covers(gpu.Origin, gpu.Stack.GPU)
	})
}

// WorkloadOf returns a version of a sweep's job.
func WorkloadOf(v registry.View, s *registry.Sweep) proto.Workload {
	return v.RecordOf(s, s.Cells[0]).Cell.Workload
}
