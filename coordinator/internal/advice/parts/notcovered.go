package parts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostNamedHosts is how many hosts are named for one cause. The list of GPUs has them all.
	mostNamedHosts = 256
	// mostNamesLength keeps each warning short enough for Kubernetes.
	mostNamesLength = 120
)

// warnOfGaps names the GPUs that an answer does not cover, with each cause and its remedy.
func warnOfGaps(gaps cover.Gaps) (warnings warning.List) {
	for _, c := range groupByCause(gaps) {
		for i, hosts := range splitHosts(c.listHosts()) {
			w := warnOfHosts(hosts, c.text)
			if i == 0 {
				w.GPUs = c.gpus
				w.Explains = c.explains
			}
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// warnOfGapsInBrief is warnOfGaps with one sentence for each cause. Every piece of a formula repeats it.
func warnOfGapsInBrief(gaps cover.Gaps) (warnings warning.List) {
	for _, c := range groupByCause(gaps) {
		all := c.listHosts()
		hosts := splitHosts(all)[0]
		if len(hosts) < len(all) {
			hosts = append(hosts, "more hosts")
		}
		w := warnOfHosts(hosts, c.text)
		w.Explains = c.explains
		warnings = append(warnings, w)
	}
	return warnings
}

// cause is one reason why some GPUs are not covered.
type cause struct {
	text string
	gpus []proto.UncoveredGPU
	// explains is that of the warning.
	explains proto.Reason
}

func groupByCause(gaps cover.Gaps) (causes []cause) {
	byText := map[string][]proto.UncoveredGPU{}
	explains := map[string]proto.Reason{}
	for _, gap := range gaps {
		text := explainGap(gap)
		if gap.Reason == proto.UncoveredDriver {
			explains[text] = wording.WithRemedy(wording.StandInDriver(gap.Driver), gap.Remedy).Reason
		}
		for _, member := range gap.Members {
			gpu := proto.UncoveredGPU{Host: member.Host, UUID: member.UUID, Agent: member.Agent, Reason: gap.Reason}
			byText[text] = append(byText[text], gpu)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		causes = append(causes, cause{text, byText[text], explains[text]})
	}
	return causes
}

func (c cause) listHosts() []string {
	hosts := lists.Distinct(c.gpus, func(gpu proto.UncoveredGPU) string { return gpu.Host })
	if len(hosts) > mostNamedHosts {
		hosts = append(hosts[:mostNamedHosts], fmt.Sprintf("%d more hosts", len(hosts)-mostNamedHosts))
	}
	return hosts
}

// splitHosts divides some hosts into as many sentences as it takes to name them.
func splitHosts(hosts []string) (sentences [][]string) {
	var names []string
	for i, host := range hosts {
		names = append(names, fmt.Sprintf("%.64s", host))
		isFull := len(strings.Join(names, ", ")) > mostNamesLength
		if isFull || i == len(hosts)-1 {
			sentences = append(sentences, names)
			names = nil
		}
	}
	return sentences
}

func warnOfHosts(hosts []string, cause string) warning.Warning {
	noun := "GPUs"
	if len(hosts) == 1 {
		noun = "GPU"
	}
	message := fmt.Sprintf("this may not hold on the %s of %s, %s", noun, strings.Join(hosts, ", "), cause)
	return warning.New(warning.NotCovered, message)
}

const (
	fractionTooLarge = "a cap that is set as a fraction of the card is too large"
	howToMeasure     = "let the GPU go idle, or run fleetctl agents check"
)

// explainGap returns the end of a sentence that begins with the hosts.
func explainGap(gap cover.Gap) string {
	remedy := cmp.Or(gap.Remedy, "run "+statustext.RemeasureCommand)
	switch gap.Reason {
	case proto.UncoveredDiffers:
		return explainDifferences(gap)
	case proto.UncoveredDriver:
		return fmt.Sprintf("because it was not measured under driver %.64s; %s", gap.Driver, remedy)
	case proto.UncoveredTorch:
		return fmt.Sprintf("because it was not measured under torch %.64s, or is for another version; "+
			"name no torch, and %s", gap.Torch, remedy)
	case proto.UncoveredJobChanged, proto.UncoveredVariable:
		return gap.Detail
	case proto.UncoveredContext:
		if gap.Stale {
			return "where the CUDA context has not been measured since the agent restarted; " + howToMeasure
		}
		return "where the CUDA context has never been measured; " + howToMeasure
	case proto.UncoveredOldResult:
		return "because the job's runs did not record the GPU's baseline; " + remedy
	case proto.UncoveredFraction:
		return "where " + fractionTooLarge + "; set it in bytes with fleetctl run --cap"
	}
	panic("wording: the reason " + string(gap.Reason) + " has no explanation")
}

func explainDifferences(gap cover.Gap) string {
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
