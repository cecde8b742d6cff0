package health_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/fleet/health"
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
		Reason: "a finished run waits to be delivered: store the trace: connection refused"}})
	expect(t, health.Merge(waiting), "the trace store takes no recordings from n8")
	down := []health.Finding{health.StoreFailure("https://s3", "connection refused")}
	expect(t, health.Merge(waiting, down), "failing: cannot use the trace store at https://s3")
}
