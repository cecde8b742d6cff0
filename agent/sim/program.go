package sim

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// programText is the allocation programs that the recordings of batch 1 give
// (allocator.BuildFamily); TestProgramsAreOfTheRecordings holds the file to
// them and writes it with -rewrite.
//
//go:embed programs/esmfold.json
var programText []byte

// ProgramText is the allocation programs of ESMFold on an NVIDIA H200, as stored
// ones are written. The caller must not change it.
func ProgramText() []byte { return programText }

var readPrograms = sync.OnceValues(func() (*allocator.Family, error) {
	family := &allocator.Family{}
	return family, json.Unmarshal(programText, family)
})

// outsideOfAny is what the process holds beside the allocator at its peak: the
// same 688.8 MiB in every recording from length 192 on, whatever the shape.
const outsideOfAny = proto.Bytes(722_272_256)

// fromProgram is the run of a cell that was not recorded, off the programs of
// the recordings; found is false outside their domain.
func fromProgram(seqLen, batch, chunk int) (r recording, found bool, err error) {
	family, err := readPrograms()
	if err != nil {
		return recording{}, false, fmt.Errorf("read the embedded programs: %w", err)
	}
	r.events, err = family.Trace(seqLen, batch, chunk)
	if errors.Is(err, allocator.ErrOutOfDomain) {
		return recording{}, false, nil
	}
	if err != nil {
		return recording{}, true, fmt.Errorf("program of %s: %w", traceName(seqLen, batch, chunk), err)
	}
	r.meta, err = loadMeta(640, 1, chunk)
	r.outside = outsideOfAny
	return r, true, err
}

// Programs says for which cells beside the recorded ones a simulated agent has
// a program, as "lengths 96 to 2560, batch 1".
func Programs() []string {
	family, err := readPrograms()
	if err != nil {
		return nil // TestProgramsAreOfTheRecordings reads the same text
	}
	return lists.Map(family.Domains(), allocator.Domain.String)
}
