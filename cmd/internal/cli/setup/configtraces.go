package setup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// tryAsAgent tries the trace store as the agent with this name does.
func tryAsAgent(ctx context.Context, traces config.Traces, agent string) (string, error) {
	works := "stores and reads" + describeNewFolder(traces)
	_, err := openTraces(ctx, traces, agent)
	return works, err
}

// tryBothKeys tries the trace store as a coordinator, and then with the key of the agents that may run beside it.
// They come second because they may not create the bucket. Last, the coordinator reads what agents have stored: in
// some services an object belongs to the key that stored it, and not to the bucket's owner.
func tryBothKeys(ctx context.Context, traces config.Traces, agent string) (string, error) {
	works := "stores, reads, lists and deletes" + describeNewFolder(traces)
	store, err := openTraces(ctx, traces, "")
	if err != nil {
		return "", err
	}
	_, unreadable := os.ReadFile(traces.AgentKeysFile)
	switch {
	case traces.AgentKeysFile == "":
	case unreadable != nil || os.Getenv(config.EnvAccessKey) != "": // the environment's key would be tried instead
		works += "; traces.agent_keys_file was not tested: use --agent as the agents' user, then check here again"
	default:
		if err := tryAgentsKey(ctx, traces, agent, store); err != nil {
			return "", err
		}
		works += "; the agents' key works too, and coordinators can read what it stores"
	}
	return works, explainUnreadable(store.CanaryGetNewest(ctx))
}

// tryAgentsKey stores a test object with the agents' key, and reads it as a coordinator.
func tryAgentsKey(ctx context.Context, traces config.Traces, agent string, coordinator *trace.Store) error {
	access, _, err := traces.ForAgent().Keys()
	if err == nil {
		// An object that is there already is not stored again, so each key needs one of its own.
		agent += " " + string(trace.DigestOf([]byte(access)))
		_, err = openTraces(ctx, traces, agent)
	}
	if err != nil {
		return fmt.Errorf("the agents' key fails: %w", err)
	}
	return explainUnreadable(coordinator.CanaryGet(ctx, agent))
}

// explainUnreadable adds what to do to the error, if any, with which a coordinator has read an agent's test object.
func explainUnreadable(err error) error {
	if errors.Is(err, trace.ErrRefused) || errors.Is(err, trace.ErrNotFound) {
		return fmt.Errorf("the coordinators' key cannot read what agents store, so every sweep would stall: "+
			"allow it s3:* in the bucket's policy, as Ceph needs (fleetctl help services): %w", err)
	}
	return err
}

// describeNewFolder says in a result what node.OpenTraces would log. Call it first, since that fills the folder.
func describeNewFolder(traces config.Traces) string {
	files, _ := os.ReadDir(traces.Dir) // OpenTraces reports what is wrong with the folder
	if traces.Dir != "" && len(files) == 0 {
		return "; the folder is new, so if it is meant to be a network folder, make sure that it is mounted"
	}
	return ""
}

// openTraces opens the trace store as an agent with this name does or, without a name, as a coordinator does.
func openTraces(ctx context.Context, traces config.Traces, agent string) (*trace.Store, error) {
	return node.OpenTraces(ctx, traces, agent, slog.New(slog.DiscardHandler))
}
