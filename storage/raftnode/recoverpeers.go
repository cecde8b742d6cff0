package raftnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/hashicorp/raft"
)

// checkOthers asks the other servers of the configuration on their raft ports. It fails if one of them runs and may
// have writes that a log with this end lacks. It returns the ids of those that it could not reach.
func checkOthers(cfg Config, end position) (unreachable []string, err error) {
	dialer := &stream{tls: cfg.CurrentTLS, ctx: context.Background(), conns: map[net.Conn]bool{}}
	if dialer.tls == nil {
		dialer.tls = func() *tls.Config { return cfg.TLS }
	}
	for _, other := range cfg.Servers {
		if other.ID == cfg.ID {
			continue
		}
		status, err := dialer.askStatus(dialer.ctx, raft.ServerAddress(other.RaftAddr), 0)
		switch {
		case isDialError(err):
			unreachable = append(unreachable, other.ID)
		case err != nil:
			return nil, fmt.Errorf("something listens on the raft port of %s, but does not say how far its log "+
				"goes (%w); correct the TLS files, or take %[1]s out of the configuration if it is lost", other.ID, err)
		case status.Leader != "":
			return nil, fmt.Errorf("coordinator %s still has a leader, so recovering %s could drop writes; "+
				"start %[2]s to let it catch up", other.ID, cfg.ID)
		case status.Log != nil && end.olderThan(status.Log.end()):
			return nil, fmt.Errorf("coordinator %s has a newer raft log (entry %d) than %s (entry %d); start %[3]s "+
				"to let it catch up, or stop %[1]s and recover that one",
				other.ID, status.Log.LastIndex, cfg.ID, end.index)
		}
	}
	return unreachable, nil
}

// isDialError reports whether no TCP connection came about.
func isDialError(err error) bool {
	var failure *net.OpError
	return errors.As(err, &failure) && failure.Op == "dial"
}
