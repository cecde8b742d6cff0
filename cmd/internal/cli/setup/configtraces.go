package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/storage/raftnode"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// tryAsAgent tries the trace store as the agent with this name does.
func tryAsAgent(ctx context.Context, traces config.Traces, agent string) (string, error) {
	_, err := openTraces(ctx, traces, agent, false)
	if errors.Is(err, trace.ErrNoFolder) {
		return "not tested, since the folder holds no store yet: a new fleet's coordinators make it; " +
			"if they have, mount it here", nil
	}
	if errors.Is(err, trace.ErrNoBucket) {
		return "not tested, since there is no such bucket yet: a new fleet's coordinators make it; " +
			"if they have, check traces.bucket", nil
	}
	return "stores and reads", err
}

// tryBothKeys tries the trace store as a coordinator, and then with the key of the agents that may run beside it.
// They come second because they create no bucket. Last, the coordinator reads what agents have stored: in
// some services an object belongs to the key that stored it, and not to the bucket's owner.
func tryBothKeys(ctx context.Context, traces config.Traces, agent string, own ownFleet) (string, error) {
	works := "stores, reads, lists and deletes" + describeNewFolder(traces)
	store, err := openTraces(ctx, traces, "", own.isNew)
	if err != nil {
		return "", err
	}
	marks, err := describeMarks(ctx, store, own)
	if err != nil {
		return "", err
	}
	works += marks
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

// ownFleet is what the data folders of this machine's coordinators say of their fleet.
type ownFleet struct {
	// isNew says that none has data, or is about to join a cluster.
	isNew bool
	// id is empty if it is not known.
	id string
}

func readOwnFleet(own []config.Coordinator) ownFleet {
	fleet := ownFleet{isNew: true}
	for _, c := range own {
		fleet.isNew = fleet.isNew && !c.Join && !raftnode.HasData(c.DataDir)
		fleet.id = cmp.Or(fleet.id, node.ReadFleetID(c))
	}
	return fleet
}

// describeMarks says which fleets use a store. It fails if another than this one was there first.
func describeMarks(ctx context.Context, store *trace.Store, own ownFleet) (string, error) {
	fleets, err := store.Fleets(ctx)
	switch {
	case err != nil || len(fleets) == 0:
		return "", err
	case own.id != "" && own.id != fleets[0]:
		return "", fmt.Errorf("the store belongs to the fleet %s, and this one is %s: give it a store of its own, or "+
			"restore its backup if it has lost its data; if that fleet is gone, run "+
			"fleetctl trace gc --forget-fleet %[1]s", fleets[0], own.id)
	case len(fleets) > 1:
		return "; shared by the fleets " + strings.Join(fleets, " and ") + ", so trace gc deletes nothing", nil
	case own.isNew:
		return "; the fleet " + fleets[0] + " uses this store already, so choose another unless you are about to " +
			"restore that fleet's backup", nil
	}
	return "; marked by the fleet " + fleets[0], nil
}

// tryAgentsKey stores a test object with the agents' key, and reads it as a coordinator.
func tryAgentsKey(ctx context.Context, traces config.Traces, agent string, coordinator *trace.Store) error {
	access, _, err := traces.ForAgent().Keys()
	if err == nil {
		// An object that is there already is not stored again, so each key needs one of its own.
		agent += " " + string(trace.DigestOf([]byte(access)))
		_, err = openTraces(ctx, traces, agent, false)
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
// It makes a missing folder or bucket only if asked to, since one on a disk that is not mounted looks the same.
func openTraces(ctx context.Context, traces config.Traces, agent string, mayMake bool) (*trace.Store, error) {
	if !mayMake {
		return node.ReopenTraces(ctx, traces, agent, slog.New(slog.DiscardHandler))
	}
	return node.OpenTraces(ctx, traces, agent, slog.New(slog.DiscardHandler))
}
