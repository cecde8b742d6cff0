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
