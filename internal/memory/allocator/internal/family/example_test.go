package family

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// recordTinyJob returns a recording of the job in the package's comment. It allocates its tensors and then the
// workspaces, and frees all but the weights in the opposite order.
func recordTinyJob(seqLen int, workspaces ...int64) Recording {
	length := int64(seqLen)
	sizes := append([]int64{8_000_000, 4096 * length, 64 * length * length}, workspaces...)

	var allocations []Event
	for i, size := range sizes {
		allocations = append(allocations, Event{Action: caching.Alloc, Addr: uint64(i+1) << 30, Size: size})
	}

	events := slices.Clone(allocations)
	for _, event := range slices.Backward(allocations[1:]) {
		for _, action := range []caching.Action{caching.FreeRequested, caching.FreeCompleted} {
			event.Action = action
			events = append(events, event)
		}
	}
	return Recording{SeqLen: seqLen, Batch: 1, Events: events}
}

func Example() {
	recordings := []Recording{recordTinyJob(128), recordTinyJob(256), recordTinyJob(384), recordTinyJob(512)}
	model, err := BuildFamily(recordings)
	if err != nil {
		panic(err)
	}
	domain := model.Domains()[0]
	fmt.Println(domain, domain.Tested)

	events, err := model.Trace(300, 1, 0)
	if err != nil {
		panic(err)
	}
	for _, event := range events {
		if event.Action == caching.Alloc {
			fmt.Println("at length 300:", event.Size)
		}
	}

	recordings[3] = recordTinyJob(512, 1<<20)
	_, err = BuildFamily(recordings)
	fmt.Println("with a workspace, the steps differ:", errors.Is(err, ErrSequencesDiffer))

	// Output:
	// lengths 96 to 2048, batch 1 left-one-out
	// at length 300: 8000000
	// at length 300: 1228800
	// at length 300: 5760000
	// with a workspace, the steps differ: true
}
