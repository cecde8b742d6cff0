package natsserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

var errRestart = errors.New("the NATS server has to be restarted")

// supervise waits for the server's end. After one failed write a stream refuses every
// message until a restart, so it returns errRestart once the disk takes writes again.
func supervise(ctx context.Context, srv *server.Server, log *logger, dir string) error {
	ended := make(chan struct{})
	go func() { defer close(ended); srv.WaitForShutdown() }()
	for tick := time.Tick(2 * time.Second); ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-log.fatal:
			return fmt.Errorf("nats server: %w", err)
		case <-ended:
			return errors.New("nats server: stopped unexpectedly")
		case <-tick:
			if (log.writeFailed.Load() || !srv.JetStreamEnabled()) && hasRoom(dir) {
				log.out.Warn("restarting after a failed write, the disk has room again")
				return errRestart
			}
		}
	}
}

// hasRoom writes a file, because the count of free blocks knows nothing of disk quotas.
func hasRoom(dir string) bool {
	file := filepath.Join(dir, "ROOM")
	defer os.Remove(file)
	return os.WriteFile(file, make([]byte, 4<<20), 0o600) == nil
}
