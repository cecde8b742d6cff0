package desktop

import "github.com/oomfleet/oomfleet/proto"

// Room is what other programs left of the card during one run. It is zero if the card was not read.
type Room struct {
	// Display is what a desktop held. It is 0 if there was none, or if another job was on the card.
	Display proto.Bytes
	// Spills says that the driver is Windows', as under WSL2. That one moves memory to the host when the card is full.
	Spills bool
	// Free is the lesser of the free memory before and after the run, and LeastFree the least while it ran.
	Free, LeastFree proto.Bytes
}
