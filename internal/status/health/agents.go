package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Agents reports the GPUs of the inventory that need a person, with one finding for each cause. An
// agent that signed off is left to StoppedAgents.
func Agents(agents []proto.AgentInfo) []Finding {
	swapped := lists.Keep(agents, isReplaced)
	others := lists.Keep(agents, func(a proto.AgentInfo) bool { return !isReplaced(a) })
	swappedAndGood := lists.Keep(swapped, func(a proto.AgentInfo) bool { return !differs(a) })
	return slices.Concat(
		reportVanished(lists.Keep(others, hasVanished)),
		reportQuarantined(others),
		reportRefusedCommands(others),
		reportDiffering(lists.Keep(others, differs)),
		reportSwapped(GPUsDiffer, "odd", lists.Keep(swapped, differs)),
		reportSwapped(AgentsMissing, "vanished", lists.Keep(swappedAndGood, hasVanished)),
	)
}

func isReplaced(a proto.AgentInfo) bool  { return a.Check != nil && a.Check.Replaced }
func differs(a proto.AgentInfo) bool     { return a.Check != nil && a.Check.Verdict == proto.GPUDiffers }
func hasVanished(a proto.AgentInfo) bool { return a.State == proto.AgentOffline && a.Missing }

// hostArgument returns what stands for these agents in a command: their host, if they have only one.
func hostArgument(agents []proto.AgentInfo) string {
	hosts := lists.Distinct(agents, func(a proto.AgentInfo) string { return a.Host })
	if len(hosts) != 1 || !statustext.IsPlainName(hosts[0]) {
		return "HOST"
	}
	return hosts[0]
}

func reportVanished(gone []proto.AgentInfo) []Finding {
	if len(gone) == 0 {
		return nil
	}
	last := slices.MaxFunc(gone, func(a, b proto.AgentInfo) int { return cmp.Compare(a.SeenUnixMS, b.SeenUnixMS) })
	message := fmt.Sprintf("%s vanished on %s (last seen %s)", lists.Counted(len(gone), "agent"),
		statustext.ListHosts(gone), time.UnixMilli(last.SeenUnixMS).UTC().Format(minuteLayout))
	restart := "start each again, check their path to NATS"
	if len(gone) == 1 {
		restart = "start it again, check its path to NATS"
	}
	advice := restart + ", or run fleetctl agents forget " + hostArgument(gone)
	return []Finding{New(AgentsMissing, "", message, advice).Of(len(gone))}
}

// StoppedAgents reports the GPUs whose agent was stopped long ago without a drain. A fleet may still run its agents
// only when it has work: those with an idle timeout do not count, and nor do virtual GPUs, which run no jobs.
func (l Limits) StoppedAgents(agents []proto.AgentInfo, now time.Time) []Finding {
	stopped := lists.Keep(agents, func(a proto.AgentInfo) bool {
		isStopped := a.State == proto.AgentOffline && a.MeantToRun && a.Stack.GPUKind() != proto.GPUVirtual
		return isStopped && now.Sub(time.UnixMilli(a.SeenUnixMS)) > l.maxAgentAbsence()
	})
	if l.maxAgentAbsence() < 0 || len(stopped) == 0 {
		return nil
	}
	message := fmt.Sprintf("%s stayed offline on %s, so answers miss any new driver or firmware there",
		lists.CountedAs(len(stopped), "agent has", "agents have"), statustext.ListHosts(stopped))
	last := slices.MaxFunc(stopped, func(a, b proto.AgentInfo) int { return cmp.Compare(a.SeenUnixMS, b.SeenUnixMS) })
	detail := "The last of these agents was stopped at " + time.UnixMilli(last.SeenUnixMS).UTC().Format(minuteLayout) +
		", without a drain. Answers take each GPU as it was then, and those for all drivers still cover its driver. " +
		"If an agent does not start, its log says why."
	restart := "start each again"
	if len(stopped) == 1 {
		restart = "start it again"
	}
	advice := restart + ", or run fleetctl agents forget " + hostArgument(stopped)
	return []Finding{New(AgentsOffline, "", message, advice).WithDetail(detail).Of(len(stopped))}
}

// UnreportedGPUs reports the GPUs whose agents have not been heard since a backup was restored.
func UnreportedGPUs(agents []proto.AgentInfo) []Finding {
	if len(agents) == 0 {
		return nil
	}
	message := fmt.Sprintf("%s not reported since the restore (%s), so answers may be too low",
		lists.CountedAs(len(agents), "GPU has", "GPUs have"), statustext.ListHosts(agents))
	advice := "start each agent, or run fleetctl agents forget " + hostArgument(agents)
	hosts := lists.Distinct(agents, func(a proto.AgentInfo) string { return cmp.Or(a.Host, string(a.ID)) })
	detail := "Answers take each GPU as the backup has it. A driver or firmware that came later is unknown until " +
		"the GPU's agent reports it. The hosts are " + strings.Join(hosts, ", ") + "."
	return []Finding{New(GPUsUnreported, "", message, advice).WithDetail(detail).Of(len(agents))}
}

func reportSwapped(kind Kind, adjective string, gone []proto.AgentInfo) []Finding {
	if len(gone) == 0 {
		return nil
	}
	message := fmt.Sprintf("%d %s GPUs on %s are offline, and their hosts have new ones",
		len(gone), adjective, statustext.ListHosts(gone))
	advice := "if they were swapped, run fleetctl agents forget " + hostArgument(gone)
	if len(gone) == 1 && statustext.IsPlainName(string(gone[0].ID)) {
		message = "the " + adjective + " GPU on " + statustext.ListHosts(gone) +
			" is offline, and its host has a new one"
		advice = "if it was swapped, run fleetctl agents forget " + string(gone[0].ID)
	}
	return []Finding{New(kind, "GPUs that were probably swapped", message, advice).Of(len(gone))}
}

func reportQuarantined(agents []proto.AgentInfo) []Finding {
	quarantined := lists.Keep(agents, func(a proto.AgentInfo) bool { return a.State == proto.AgentQuarantined })
	return lists.Map(statustext.GroupAgents(quarantined), func(g statustext.Group) Finding {
		return New(AgentsQuarantined, g.Key, g.Summary(), g.Advice()).Because(g.Detail()).Of(len(g.Agents))
	})
}

// reportRefusedCommands has a finding for each error for which running agents have kept their previous commands.
func reportRefusedCommands(agents []proto.AgentInfo) []Finding {
	refusing := lists.Keep(agents, func(a proto.AgentInfo) bool {
		return a.CommandsRefused != "" && a.State != proto.AgentOffline
	})
	refusalOf := func(a proto.AgentInfo) string { return a.CommandsRefused }
	return lists.Map(lists.Group(refusing, refusalOf), func(same []proto.AgentInfo) Finding {
		hosts := statustext.ListHosts(same)
		message := "the configuration on " + hosts + " is broken, so the previous commands are in use"
		return New(CommandsRefused, string(same[0].ID), message, "correct it").Quoting(refusalOf(same[0])).Of(len(same))
	})
}

// reportDiffering has a finding for the GPUs that differ in the same way and need the same next step.
func reportDiffering(odd []proto.AgentInfo) []Finding {
	causeOf := func(a proto.AgentInfo) string {
		return describeDifference(firstDifference(a), "some") + "; " + adviseOnDifference(a, "HOST")
	}
	return lists.Map(lists.Group(odd, causeOf), func(same []proto.AgentInfo) Finding {
		amounts := lists.Distinct(same, func(a proto.AgentInfo) proto.Bytes {
			return max(firstDifference(a).Bytes, -firstDifference(a).Bytes)
		})
		amount := slices.Max(amounts).InMiB()
		if len(amounts) > 1 {
			amount = "up to " + amount
		}
		message := lists.CountedAs(len(same), "GPU differs", "GPUs differ") + " on " + statustext.ListHosts(same) +
			describeDifference(firstDifference(same[0]), amount)
		f := New(GPUsDiffer, causeOf(same[0]), message, adviseOnDifference(same[0], hostArgument(same)))
		return f.WithDetail(same[0].Check.Why).Of(len(same))
	})
}

func firstDifference(a proto.AgentInfo) proto.GPUDifference {
	if len(a.Check.Differences) == 0 {
		return proto.GPUDifference{}
	}
	return a.Check.Differences[0]
}

// describeDifference returns a remark in brackets, or "" for a reading that it does not know.
func describeDifference(d proto.GPUDifference, amount string) string {
	what := map[proto.GPUReading]string{
		proto.ReadingUsable:   "usable memory",
		proto.ReadingOccupied: "memory in use while idle",
		proto.ReadingContext:  "CUDA context",
		proto.ReadingBoundary: "memory for a tested cell",
	}[d.Reading]
	switch {
	case what == "":
		return ""
	case d.Bytes < 0:
		return fmt.Sprintf(" (%s less %s)", amount, what)
	}
	return fmt.Sprintf(" (%s more %s)", amount, what)
}

// adviseOnDifference returns the one next step for a GPU that differs.
func adviseOnDifference(a proto.AgentInfo, host string) string {
	switch {
	case a.State == proto.AgentOffline:
		return "start the agent to check again, or run fleetctl agents forget " + host
	case a.Check.OutOfDate:
		return "the answers are out of date, so run " + statustext.RemeasureCommand
	case a.Check.OthersAreOffline:
		return "the others are offline: if they are gone, run fleetctl agents forget HOST"
	case a.Check.NoMajority:
		return "to tell which are normal, check more GPUs with fleetctl agents check --all"
	}
	return "fix the cause, then run fleetctl agents check " + host
}
