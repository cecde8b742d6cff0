package devfleet

import (
	"net"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
)

// TestKnownPort: of two fleets one has the port, though no coordinator listens
// yet; when it ends the next has it.
func TestKnownPort(t *testing.T) {
	address, err := freeport.Address()
	if err != nil {
		t.Fatal(err)
	}
	var first, second knownPort
	if !first.take(address) {
		t.Fatalf("%s is free and not taken", address)
	}
	if second.take(address) {
		t.Error("two fleets have one port")
	}
	coordinator, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("the port is kept from its own coordinator: %v", err)
	}
	first.release()
	if second.take(address) {
		t.Error("a port on which somebody listens is taken")
	}
	coordinator.Close()
	if !second.take(address) {
		t.Error("a port stays taken after its fleet")
	}
	second.release()
}
