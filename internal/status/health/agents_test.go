package health_test

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

func TestEachOddGPUGetsItsOwnNextStep(t *testing.T) {
	odd := func(state proto.AgentState, check proto.GPUCheck) []health.Finding {
		check.Verdict = proto.GPUDiffers
		check.Differences = []proto.GPUDifference{{Reading: proto.ReadingContext, Bytes: 300 * proto.MiB}}
		return health.Agents([]proto.AgentInfo{{ID: "gpu-1b2c", Host: "n8", State: state, Check: &check}})
	}
	expect(t, odd(proto.AgentWaiting, proto.GPUCheck{SetAside: true}),
		"1 GPU differs on n8 (300 MiB more CUDA context); fix the cause, then run fleetctl agents check n8")
	expect(t, odd(proto.AgentIdle, proto.GPUCheck{NoMajority: true}), "agents check --all")
	expect(t, odd(proto.AgentIdle, proto.GPUCheck{OutOfDate: true}), "--remeasure")
	expect(t, odd(proto.AgentOffline, proto.GPUCheck{}), "fleetctl agents forget n8")
	expect(t, odd(proto.AgentOffline, proto.GPUCheck{Replaced: true}),
		"on n8 is offline, and its host has a new one; if it was swapped, run fleetctl agents forget gpu-1b2c")
}

func TestVanishedGPUWhoseHostHasANewOneIsToBeForgotten(t *testing.T) {
	gone := proto.AgentInfo{ID: "gpu-1b2c", Host: "n8", State: proto.AgentOffline, Missing: true,
		Check: &proto.GPUCheck{Verdict: proto.GPUGood, Replaced: true}}
	expect(t, health.Agents([]proto.AgentInfo{gone}), "if it was swapped, run fleetctl agents forget gpu-1b2c")
	gone.Missing = false
	expect(t, health.Agents([]proto.AgentInfo{gone}), "")
}

func TestAgentsThatWaitForTheStoreAreNoSecondFinding(t *testing.T) {
	waiting := health.Agents([]proto.AgentInfo{{Host: "n8", State: proto.AgentQuarantined,
		Cause: proto.StopStore, Reason: "a finished run waits to be delivered: store the trace: connection refused"}})
	expect(t, health.Merge(waiting), "the trace store takes no recordings from n8")
	down := []health.Finding{health.StoreFailure("https://s3", "connection refused", proto.FailureNotRunning)}
	expect(t, health.Merge(waiting, down), "failing: cannot use the trace store at https://s3")
}

func TestAgentThatStaysStoppedIsAFinding(t *testing.T) {
	now := time.Unix(1e9, 0)
	offline := func(host string, since time.Duration, meantToRun bool) proto.AgentInfo {
		seen := now.Add(-since).UnixMilli()
		return proto.AgentInfo{Host: host, State: proto.AgentOffline, SeenUnixMS: seen, MeantToRun: meantToRun}
	}
	const week = 7 * 24 * time.Hour
	virtual := offline("pod", week, true)
	virtual.Stack.Driver = "580-virtual"
	running := offline("wrong-clock", week, true)
	running.State = proto.AgentWaiting
	agents := []proto.AgentInfo{
		offline("nightly", 23*time.Hour, true), offline("drained", week, false), virtual, running,
	}
	expect(t, health.Limits{}.StoppedAgents(agents, now), "")
	expect(t, health.Limits{MaxAgentAbsence: time.Hour}.StoppedAgents(agents, now), "offline on nightly,")
	agents = append(agents, offline("n8", 25*time.Hour, true), offline("n8", week, true))
	expect(t, health.Limits{}.StoppedAgents(agents, now), "2 agents have stayed offline on n8, so answers miss any "+
		"new driver or firmware there; start each again, or run fleetctl agents forget n8")
	expect(t, health.Limits{MaxAgentAbsence: -time.Second}.StoppedAgents(agents, now), "")
}

func TestAgentsWithABrokenConfigurationAreAFinding(t *testing.T) {
	agent := proto.AgentInfo{Host: "n8", State: proto.AgentIdle, CommandsRefused: `unknown key "comands"`}
	expect(t, health.Agents([]proto.AgentInfo{agent, agent}), `n8 is broken, so the previous commands are in use`)
	expect(t, health.Agents([]proto.AgentInfo{agent}), `unknown key "comands"`)
	agent.State = proto.AgentOffline
	expect(t, health.Agents([]proto.AgentInfo{agent}), "")
}
