package node

import (
	"fmt"
	"log/slog"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

// Recover is raftnode.Recover for a coordinator of the configuration, with the certificate of its raft port.
func Recover(fleet *config.Fleet, me config.Coordinator, log *slog.Logger) (raftnode.Recovered, error) {
	cfg := RaftConfig(fleet, me, log, nil)
	files := CertFiles(fleet.Raft)
	if files != (certs.Files{}) {
		certificate, err := files.Watch(certs.Options{})
		if err != nil {
			return raftnode.Recovered{}, exitcode.WrongInput(fmt.Errorf("%s: %w", useRaft, err))
		}
		cfg.TLS = certificate.Mutual()
	}
	return raftnode.Recover(cfg)
}

// CheckNotRemoved fails for a coordinator that a recovery has removed, since no restart can help it. It passes over
// every other fault, such as a broken configuration, so that the coordinator's start reports that and is tried again.
func CheckNotRemoved(file, id string) error {
	_, me, err := LoadCoordinator(file, id)
	if err != nil {
		return nil
	}
	return raftnode.CheckNotRemoved(raftnode.Config{ID: me.ID, DataDir: me.DataDir})
}
