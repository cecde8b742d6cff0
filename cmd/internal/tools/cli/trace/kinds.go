package trace

import (
	"io"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// These are the kinds of files that the trace commands write, beside outfile.Trace.
var (
	// PyTorch's own snapshots hold more than a conversion keeps. Python's pickle begins them with a frame.
	snapshotFile = outfile.Kind{Name: "a snapshot from trace convert", Is: func(contents *io.SectionReader) bool {
		const protocolAndDict = "\x80\x04}"
		if !outfile.BeginsWith(protocolAndDict)(contents) {
			return false
		}
		_, err := snapshot.Read(contents)
		return err == nil
	}}
	profileFile = outfile.Kind{Name: "a profile from trace convert", Is: func(contents *io.SectionReader) bool {
		return memprofile.IsPprof(contents)
	}}
	pageFile = outfile.Kind{Name: "a page from trace show", Is: func(contents *io.SectionReader) bool {
		return web.IsWrittenFile(contents)
	}}
)
