package registry

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"
)

// NameFleet gives a fleet that has no id its View.FleetID.
type NameFleet struct {
	ID string `json:"id"`
}

func (m *Machine) nameFleetLocked(cmd *NameFleet) Reply {
	if m.v.FleetID != "" {
		return Reply{}
	}
	m.v.FleetID = cmd.ID
	return Reply{Accepted: true}
}

// SuggestFleetID returns an id for a fleet that has none. It follows from the oldest sweep, so that a fleet which is
// restored from a backup of the time before ids gets the one that it had. Without sweeps it follows from a random text.
func (v View) SuggestFleetID(random string) string {
	var oldest *Sweep
	for _, s := range v.Sweeps {
		if oldest == nil || cmp.Or(cmp.Compare(s.Index, oldest.Index), cmp.Compare(s.ID, oldest.ID)) < 0 {
			oldest = s
		}
	}
	seed := random
	if oldest != nil {
		seed = fmt.Sprintln(oldest.ID, oldest.Index, oldest.Submitted.UTC().Format(time.RFC3339Nano))
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(seed)))
}
