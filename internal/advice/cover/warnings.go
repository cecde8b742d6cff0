package cover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxNamed is how many hosts are named for one cause. The list of GPUs has them all.
	maxNamed = 256
	// maxNamesLength keeps each warning short enough for Kubernetes.
	maxNamesLength = 120
)

// Gaps are the GPUs that an answer does not cover.
type Gaps []Gap

// GPUs lists them for programs, sorted by host. A GPU that has several reasons is listed once for each.
func (gaps Gaps) GPUs() (list []proto.UncoveredGPU) {
	for _, gap := range gaps {
		for _, m := range gap.Members {
			list = append(list, proto.UncoveredGPU{Host: m.Host, UUID: m.UUID, Agent: m.Agent, Reason: gap.Reason})
		}
	}
	slices.SortFunc(list, func(a, b proto.UncoveredGPU) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Agent, b.Agent), cmp.Compare(a.Reason, b.Reason))
	})
	return slices.Compact(list)
}

// Warnings names them for people, with each cause and its remedy.
func (gaps Gaps) Warnings() (warnings []string) {
	hostsByCause := map[string][]string{}
	for _, gap := range gaps {
		cause := gap.explain()
		for _, member := range gap.Members {
			hostsByCause[cause] = append(hostsByCause[cause], member.Host)
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(hostsByCause)) {
		warnings = append(warnings, warnOf(hostsByCause[cause], cause)...)
	}
	return warnings
}

// warnOf returns as many sentences as it takes to name some hosts.
func warnOf(hosts []string, cause string) (warnings []string) {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	if len(hosts) > maxNamed {
		hosts = append(hosts[:maxNamed], fmt.Sprintf("%d more hosts", len(hosts)-maxNamed))
	}
	var names []string
	for i, host := range hosts {
		names = append(names, fmt.Sprintf("%.64s", host))
		list := strings.Join(names, ", ")
		if len(list) <= maxNamesLength && i < len(hosts)-1 {
			continue
		}
		noun := "GPUs"
		if len(names) == 1 {
			noun = "GPU"
		}
		warnings = append(warnings, fmt.Sprintf("this may not hold on the %s of %s, %s", noun, list, cause))
		names = nil
	}
	return warnings
}

const (
	fractionTooLarge = "a cap that is set as a fraction of the card is too large"
	howToMeasure     = "let the GPU go idle, or run fleetctl agents check"
)

// explain returns the end of a sentence that begins with the hosts.
func (gap Gap) explain() string {
	switch gap.Reason {
	case proto.UncoveredDiffers:
		return gap.explainDifferences()
	case proto.UncoveredDriver:
		return fmt.Sprintf("because the job has not been measured under driver %.64s; sweep it there", gap.Driver)
	case proto.UncoveredTorch:
		return fmt.Sprintf("because it was not measured under torch %.64s, or is for another version; "+
			"name no torch, and sweep it with a rollout policy", gap.Torch)
	case proto.UncoveredJobChanged, proto.UncoveredVariable:
		return gap.Detail
	case proto.UncoveredContext:
		if gap.Stale {
			return "where the CUDA context has not been measured since the agent restarted; " + howToMeasure
		}
		return "where the CUDA context has never been measured; " + howToMeasure
	case proto.UncoveredOldResult:
		return "because the job's runs did not record the GPU's baseline; run fleetctl matrix submit --remeasure"
	case proto.UncoveredFraction:
		return "where " + fractionTooLarge + "; set it in bytes with fleetctl run --cap"
	}
	panic("cover: the reason " + string(gap.Reason) + " has no explanation")
}

func (gap Gap) explainDifferences() string {
	if gap.Replaced {
		return "where a GPU that differed is offline, and a new one has come; " +
			"if the card was swapped, remove it with fleetctl agents forget"
	}
	d := gap.Differences
	var ways []string
	if gap.SetAside && d.Usable < 0 {
		ways = append(ways, "the usable memory is "+inMiB(-d.Usable)+" smaller")
	}
	if gap.SetAside && d.Usable > 0 {
		ways = append(ways, fractionTooLarge)
	}
	if d.Occupied != 0 {
		ways = append(ways, inMiB(d.Occupied)+" more are in use before a job starts")
	}
	if d.Context > 0 {
		ways = append(ways, "the CUDA context is "+inMiB(d.Context)+" larger")
	} else if gap.SetAside && d.Baseline > 0 {
		ways = append(ways, "the CUDA context is "+inMiB(d.Baseline)+" larger")
	}
	if d.Boundary > 0 {
		ways = append(ways, "a job needed "+inMiB(d.Boundary)+" more inside the allocator")
	}
	if d.Boundary < 0 {
		ways = append(ways, "jobs allocate differently")
	}
	if len(ways) == 0 {
		ways = append(ways, "a check found a difference")
	}
	return "where " + strings.Join(ways, " and ") + "; see fleetctl agents list --all"
}

func inMiB(amount proto.Bytes) string { return amount.RoundUp(proto.MiB).InMiB() }
