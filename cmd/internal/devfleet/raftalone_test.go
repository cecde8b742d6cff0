package devfleet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/oomfleet/oomfleet/storage/raftnode"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// raftAlone makes the test binary one node of a cluster, described by its value,
// which writes whenever it leads, and says so; see failRaft.
const raftAlone = "OOMFLEET_RAFT_ALONE"

// runRaftAlone proposes for as long as stdin is open.
func runRaftAlone(text string) error {
	var cfg raftnode.Config
	if err := json.Unmarshal([]byte(text), &cfg); err != nil {
		return err
	}
	n, err := raftnode.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // ends with the process
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	for i := 0; pause(ctx, 5*time.Millisecond); i++ {
		member := registry.Member{ID: "x", API: fmt.Sprint(i)}
		if _, err := n.Propose(ctx, registry.Command{SetMember: &registry.SetMember{Member: member}}); err == nil {
			fmt.Println("wrote")
		}
	}
	return nil
}

// pause waits for a while and is false when ctx ends.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
