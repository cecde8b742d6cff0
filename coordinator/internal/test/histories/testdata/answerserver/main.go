// Command answerserver serves a coordinator's API from saved data folders, without changing them. Tests build it in
// the source of this build and of the last release, so it may use only what both export.
//
// Its argument is the folder that holds the data folders. It prints its address, and answers /NAME/v1/... from the
// folder NAME.
package main

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

var errReadOnly = errors.New("the data folder is read-only")

// folder is one saved fleet.
type folder struct {
	readOnly
	view   registry.View
	agents []proto.AgentInfo
	traces struct {
		Events   map[proto.Digest][]allocator.Event
		Programs map[proto.Digest][]byte
	}
}

func open(path string) (http.Handler, error) {
	var f folder
	machine := registry.New()
	for name, decode := range map[string]func(io.Reader) error{
		"snapshot":    machine.Restore,
		"agents.json": func(r io.Reader) error { return json.NewDecoder(r).Decode(&f.agents) },
		"traces.gob":  func(r io.Reader) error { return gob.NewDecoder(r).Decode(&f.traces) },
	} {
		file, err := os.Open(filepath.Join(path, name))
		if err != nil {
			return nil, err
		}
		if err := errors.Join(decode(file), file.Close()); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	f.view = machine.View()
	return apiserver.New(apiserver.Deps{ID: "a", Sweeps: &f, Registry: &f, Traces: &f, Agents: &f})
}

func (f *folder) View() registry.View                               { return f.view }
func (f *folder) Agents(context.Context) ([]proto.AgentInfo, error) { return f.agents, nil }
func (*folder) LeaderID() string                                    { return "" }
func (*folder) Changed(uint64) <-chan struct{}                      { return nil }
func (*folder) Consistent(context.Context) error                    { return nil }
func (*folder) Standing() (time.Duration, bool)                     { return 0, true }
func (*folder) Cancel(context.Context, proto.MatrixID) (int, error) { return 0, errReadOnly }

func (*folder) Submit(context.Context, coordinator.SubmitRequest) (coordinator.SubmitReply, error) {
	return coordinator.SubmitReply{}, errReadOnly
}

func (*folder) Restore(context.Context, io.Reader, bool) (registry.Restored, error) {
	return registry.Restored{}, errReadOnly
}

func (*folder) Open(context.Context, proto.Digest) (io.ReadCloser, proto.Bytes, error) {
	return nil, 0, trace.ErrNotFound
}

func (*folder) Describe(context.Context, proto.Digest) (proto.TraceRef, trace.Meta, error) {
	return proto.TraceRef{}, trace.Meta{}, trace.ErrNotFound
}

func (f *folder) GetTrace(_ context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	return f.traces.Events[digest], trace.Meta{}, nil
}

func (f *folder) GetProgram(_ context.Context, digest proto.Digest) ([]byte, error) {
	if text, found := f.traces.Programs[digest]; found {
		return text, nil
	}
	return nil, trace.ErrNotFound
}

// server keeps the folder of the last request open.
type server struct {
	root string

	mu      sync.Mutex // guards the rest
	name    string
	handler http.Handler
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	if name != s.name {
		handler, err := open(filepath.Join(s.root, name))
		if err != nil {
			log.Fatal(err)
		}
		s.name = name
		s.handler = http.StripPrefix("/"+name, handler)
	}
	s.handler.ServeHTTP(w, r)
}

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	log.Fatal(http.Serve(listener, &server{root: os.Args[1]}))
}
