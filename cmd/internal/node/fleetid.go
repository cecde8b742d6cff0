package node

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
)

// fleetIDFile, in a coordinator's data folder, has the id under which the fleet marks its trace store. `config check`
// reads it there, since it must work while no coordinator runs.
const fleetIDFile = "fleet-id"

// ReadFleetID returns the id that a coordinator's fleet had when it last ran, or "" if that is not known.
func ReadFleetID(me config.Coordinator) string {
	id, _ := os.ReadFile(filepath.Join(me.DataDir, fleetIDFile)) // a new coordinator has none
	return strings.TrimSpace(string(id))
}

// noteFleetID brings that file up to date.
func (r *replica) noteFleetID() error {
	id := r.View().StoreMark()
	me, err := r.fleet.Coordinator(r.ID())
	if err != nil || id == "" || id == ReadFleetID(me) {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(me.DataDir, fleetIDFile), []byte(id+"\n"), 0o600)
}
