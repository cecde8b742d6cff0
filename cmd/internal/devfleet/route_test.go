package devfleet

import (
	"path/filepath"
	"slices"
	"testing"
)

// detour names the address by which one process reaches another, in place of the
// real one: a network in between that can be cut.
type detour func(from, to, address string) (string, error)

// routed returns a Config.ConfigOf that gives each process a file of its own.
func routed(t *testing.T, via detour) func(*Fleet, string) string {
	return func(f *Fleet, name string) string {
		file := filepath.Join(f.dir, "fleet-"+name+".yaml")
		if err := f.route(name, file, via); err != nil {
			t.Errorf("route %s: %v", name, err)
		}
		return file
	}
}

// route leaves a process's own addresses as they are: it listens there.
func (f *Fleet) route(name, file string, via detour) error {
	own := f.conf
	own.Coordinators = slices.Clone(f.conf.Coordinators)
	queue, err := via(name, "queue", hostPort(own.Queue.URL))
	if err != nil {
		return err
	}
	own.Queue.URL = "nats://" + queue
	if f.cfg.S3 {
		traces, err := via(name, "s3", hostPort(own.Traces.URL))
		if err != nil {
			return err
		}
		own.Traces.URL = f.scheme() + traces
	}
	for i, c := range own.Coordinators {
		if "coordinator-"+c.ID == name || name[:1] == "a" { // agents do not speak raft
			continue
		}
		if own.Coordinators[i].Raft, err = via(name, "coordinator-"+c.ID, c.Raft); err != nil {
			return err
		}
	}
	return own.Write(file)
}
