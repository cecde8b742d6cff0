package cli

import "testing"

func TestOtherMachinesAreNotSentToTheDefaultAddress(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", "")
	var app App
	if servers := app.FleetForJobs().Servers; servers != nil {
		t.Errorf("jobs would send their tokens to %q", servers)
	}
	if own := app.FleetForOwnJob(); len(own.Servers) != 1 || own.LoopbackHost == "" {
		t.Errorf("a job on this machine is told %+v", own)
	}
	for server, isLoopback := range map[string]bool{
		"https://fleet.example:7400": false,
		"http://localhost:7400":      true, "http://[::1]:1": true, "http://0.0.0.0:1": true,
	} {
		app.Server = server
		fleet := app.FleetForJobs()
		if (fleet.LoopbackHost != "") != isLoopback || fleet.ReachesOtherMachines() == isLoopback {
			t.Errorf("--server %s: %+v", server, fleet)
		}
	}
}
