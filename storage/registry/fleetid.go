package registry

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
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

// StoreMark returns the name under which the fleet marks its trace store, or "" if it has no id. Each restore changes
// it, since the fleet that made the backup may still be running.
func (v View) StoreMark() string {
	if v.FleetID == "" || v.Restored == 0 {
		return v.FleetID
	}
	return fmt.Sprintf("%s-%d", v.FleetID, v.Restored)
}

// IsEarlierMark reports whether a fleet with this one's id had a mark before the last restore.
func (v View) IsEarlierMark(mark string) bool {
	id, suffix, _ := strings.Cut(mark, "-")
	restored, _ := strconv.ParseUint(suffix, 10, 64) // a fleet that was never restored has none
	return id == v.FleetID && restored < v.Restored
}
