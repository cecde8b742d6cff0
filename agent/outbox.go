package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// The endings of the outbox's files. A part is half written, and a bad result
// cannot be read: it waits for a person.
const (
	resultSuffix = ".json"
	traceSuffix  = ".parquet"
	badSuffix    = ".bad"
)

// halfWritten matches the temporary files of package atomicfile, and those of earlier releases.
var halfWritten = regexp.MustCompile(`^\.(part-|.*\.(json|parquet)\d+$)`)

// entry is one finished run that waits to be delivered.
type entry struct {
	Result proto.Result
	events []allocator.Event // nil for none
	meta   trace.Meta
}

// resultFile is the content of an entry's .json file.
type resultFile struct {
	Result proto.Result `json:"result"`
	// Trace says that a trace lies beside it.
	Trace bool `json:"trace"`
}

// outbox keeps finished runs on disk until they are delivered: NAME.parquet for
// the trace, then NAME.json for the result. Each is written under a temporary
// name, synced and renamed, so that a file which is there is whole.
type outbox struct {
	dir string
}

func openOutbox(workDir string) (*outbox, error) {
	dir := filepath.Join(workDir, "outbox")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the agent's outbox: %w", err)
	}
	return &outbox{dir}, nil
}

// nameOf is the name of a result's files without their endings.
func nameOf(r proto.Result) string {
	return fmt.Sprintf("%s-%d", filepath.Base(string(r.Task)), r.Fence)
}

func (o *outbox) path(name, suffix string) string { return filepath.Join(o.dir, name+suffix) }

// put writes an entry; it counts once the result's file is there.
func (o *outbox) put(p entry) error {
	name := nameOf(p.Result)
	if len(p.events) > 0 {
		err := writeWhole(o.path(name, traceSuffix), func(f io.Writer) error { return trace.Encode(f, p.events, p.meta) })
		if err != nil {
			return fmt.Errorf("keep the trace of %s: %w", p.Result.Task, err)
		}
	}
	err := writeWhole(o.path(name, resultSuffix), func(f io.Writer) error {
		return json.NewEncoder(f).Encode(resultFile{p.Result, len(p.events) > 0})
	})
	if err != nil {
		return fmt.Errorf("keep the result of %s: %w", p.Result.Task, err)
	}
	return nil
}

// writeWhole writes a file so that it is there whole or not at all. It makes
// the folder anew if someone took it away.
func writeWhole(path string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteVia(filepath.Dir(path), path, 0o600, write)
}

// remove forgets an entry, the result first: a trace without one means nothing.
func (o *outbox) remove(p entry) {
	name := nameOf(p.Result)
	os.Remove(o.path(name, resultSuffix))
	os.Remove(o.path(name, traceSuffix))
}

// mostAside is how many files of entries that cannot be read are kept.
const mostAside = 32

// putAside takes an entry that cannot be read out of the way. Of all those the
// oldest go, so that whatever writes them does not fill the disk.
func (o *outbox) putAside(name string) {
	for _, suffix := range []string{resultSuffix, traceSuffix} {
		os.Rename(o.path(name, suffix), o.path(name, suffix+badSuffix))
	}
	var aside []fs.FileInfo
	_, others, _ := o.names()
	for _, other := range others {
		if st, err := os.Lstat(filepath.Join(o.dir, other)); err == nil && strings.HasSuffix(other, badSuffix) {
			aside = append(aside, st)
		}
	}
	slices.SortFunc(aside, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range aside[min(mostAside, len(aside)):] {
		os.Remove(filepath.Join(o.dir, old.Name()))
	}
}

// names are the entries that are there, and everything else beside them.
func (o *outbox) names() (entries, others []string, err error) {
	files, err := os.ReadDir(o.dir)
	for _, e := range files {
		if name, ok := strings.CutSuffix(e.Name(), resultSuffix); ok {
			entries = append(entries, name)
		} else {
			others = append(others, e.Name())
		}
	}
	return entries, others, err
}

func (o *outbox) count() int {
	entries, _, _ := o.names()
	return len(entries)
}

// clean clears away what a crash left half written and names the entries that
// are there. Nothing may be put meanwhile.
func (o *outbox) clean(log *slog.Logger) []string {
	entries, others, err := o.names()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Error("outbox cannot be read", "error", err)
	}
	for _, file := range others {
		name, isTrace := strings.CutSuffix(file, traceSuffix)
		if halfWritten.MatchString(file) || isTrace && err == nil && !slices.Contains(entries, name) {
			os.Remove(filepath.Join(o.dir, file))
		}
	}
	return entries
}

func (o *outbox) read(name string) (entry, error) {
	text, err := os.ReadFile(o.path(name, resultSuffix))
	if err != nil {
		return entry{}, err
	}
	var l resultFile
	if err := json.Unmarshal(text, &l); err != nil {
		return entry{}, fmt.Errorf("result: %w", err)
	}
	p := entry{Result: l.Result}
	switch r := l.Result; {
	case r.Protocol != proto.Version:
		return entry{}, fmt.Errorf("the saved result has protocol version %d, but this build uses %d", r.Protocol, proto.Version)
	case r.Agent == "" || nameOf(r) != name:
		return entry{}, errors.New("result does not name its task and agent")
	}
	if l.Trace {
		if p.events, p.meta, err = trace.ReadFile(o.path(name, traceSuffix)); err != nil {
			return entry{}, fmt.Errorf("trace: %w", err)
		}
	}
	return p, nil
}
