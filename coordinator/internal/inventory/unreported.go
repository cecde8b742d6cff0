package inventory

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// ListUnreported returns the GPUs whose agents have not been heard since a backup was restored, sorted by id. Their
// drivers and firmware may have changed since that backup.
func ListUnreported(v registry.View, now time.Time) (gpus []*registry.GPU) {
	if v.Restored == 0 {
		return nil
	}
	restored := restoreTime(v, now)
	for _, gpu := range v.Inventory.GPUs {
		if gpu.Seen.Before(restored) {
			gpus = append(gpus, gpu)
		}
	}
	slices.SortFunc(gpus, func(a, b *registry.GPU) int { return cmp.Compare(a.ID, b.ID) })
	return gpus
}
