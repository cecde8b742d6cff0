package devfleet

import "net"

// knownPort is a port that people know by heart, kept for one fleet: it is held as
// a UDP port, which its coordinator does not need, so that of two fleets that
// start together one has it. Unlike a lock file it is gone with its process.
type knownPort struct{ claim net.PacketConn }

// take reports whether the address is free, and claims it until release.
func (p *knownPort) take(address string) bool {
	claim, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		claim.Close()
		return false
	}
	l.Close()
	p.claim = claim
	return true
}

func (p *knownPort) release() {
	if p.claim != nil {
		p.claim.Close()
	}
}
