package cards

import "github.com/oomfleet/oomfleet/proto"

// LargestTotal returns the most that nvidia-smi shows as the total of a card with this usable memory.
func LargestTotal(usable proto.Bytes) proto.Bytes {
	total := usable
	for total-driverReserve(total) < usable { // the driver's part grows with the total
		total = usable + driverReserve(total)
	}
	return total
}
