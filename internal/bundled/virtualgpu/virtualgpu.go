// Package virtualgpu lets the real CUDA build of PyTorch run on a machine without a GPU. Dry runs and virtual
// agents use it, whereas agent/sim runs no PyTorch at all.
//
// A small C library stands in for NVIDIA's: it describes a card, hands out addresses and
// launches nothing. Autograd, autocast, the choice of kernels and the caching allocator are
// PyTorch's own, so the allocations are the real ones. The Python package computes small
// tensors on the processor, so that masks and lengths are right. Whatever neither of them
// knows is reported as a Guess.
//
// Both are embedded as source. The C is compiled on first use, so only those who use a
// virtual GPU need a compiler. This package starts no job and isolates none.
//
// Start reading at Open, then oomfleet_virtual/start.py and c/virtual.h.
package virtualgpu

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/oomfleet/oomfleet/proto"
)

// Driver is the version that a virtual GPU's driver reports.
const Driver = "0.0.0-virtual"

// MaxCards is the most cards that one virtual machine has, as in c/virtual.h.
const MaxCards = 64

// Options describe a virtual machine.
type Options struct {
	Card Card
	// Count is the number of cards; 0 is one. A launcher like torchrun gets one for each
	// of its local ranks, if that is more.
	Count int
	// Limited makes a card refuse memory when its processes together have filled it.
	// Otherwise a job gets whatever it asks for.
	Limited bool
	// CheckKernels stops a torch that has no kernels for the card.
	CheckKernels bool
	// NoValues computes nothing on the processor, for programs that read no tensor.
	NoValues bool
	// Compared makes the job repeatable, so that its runs can be compared. It seeds the random
	// numbers that the job leaves unseeded.
	Compared bool
	// Test is set for a further run, which tests made-up values.
	Test *Test
	// Vouched has the FILE:LINE at which the user says that made-up values do not change what the job needs.
	Vouched []string
	// Folder is an existing folder for what the machine's processes share. The caller removes it.
	Folder string
	// SharedFolder is an existing folder in which the first run of a Compared job and its Tests tell each other
	// what passes between the user's code and libraries. The caller removes it.
	SharedFolder string
}

// GPU is a virtual machine's cards.
type GPU struct {
	options Options
	machine uint32 // random, so that two machines have different UUIDs
	installation
}

// Open prepares a virtual machine. It holds nothing that must be closed.
func Open(ctx context.Context, o Options) (*GPU, error) {
	if o.Count < 0 || o.Count > MaxCards {
		return nil, fmt.Errorf("a virtual machine has 1 to %d cards, not %d", MaxCards, o.Count)
	}
	o.Count = max(o.Count, 1)
	var err error
	if o.Folder, err = filepath.Abs(o.Folder); err == nil {
		err = cmp.Or(os.MkdirAll(filepath.Join(o.Folder, "usage"), 0o700), os.MkdirAll(filepath.Join(o.Folder, "messages"), 0o700))
	}
	if err != nil {
		return nil, fmt.Errorf("prepare the virtual GPU: %w", err)
	}
	installed, err := install(ctx)
	return &GPU{o, rand.Uint32(), installed}, err
}

// Cache returns the folder that holds the compiled libraries. A job must be able to write to it.
func (g *GPU) Cache() string { return g.cache }

// UUID returns the UUID of a card.
func (g *GPU) UUID(device int) string {
	return fmt.Sprintf("GPU-%08x-0000-0000-0000-%012x", g.machine, device)
}

// Environ returns an environment in which every Python that imports torch finds the virtual
// cards, and no real one. It drops CUDA_VISIBLE_DEVICES, which names real cards.
func (g *GPU) Environ(environ []string) []string {
	o, c := g.options, g.options.Card
	limited := 0
	if o.Limited {
		limited = 1
	}
	set := map[string]string{
		"OOMFLEET_VIRTUAL_CARD": fmt.Sprintf("%d %d %d %d %d %d %d %d %d %d %d %d %d %x %s",
			c.Major, c.Minor, c.Processors, c.threads, c.blocks, c.shared, c.shared-c.reservedShared, c.L2,
			c.Total, c.Context, c.Reserved, o.Count, limited, g.machine, c.Name),
		"OOMFLEET_VIRTUAL_FOLDER": o.Folder, "OOMFLEET_VIRTUAL_CACHE": g.cache, "OOMFLEET_VIRTUAL_CC": g.compiler,
		"PYTHONPATH":      filepath.Join(g.cache, hookFolder),
		"LD_LIBRARY_PATH": filepath.Join(g.cache, nvmlFolder),
		"PATH":            filepath.Join(g.cache, nvmlFolder),
		// Kernels that were tuned with false timings must not reach real runs.
		"TORCHINDUCTOR_CACHE_DIR":   filepath.Join(g.cache, "inductor"),
		"TRITON_CACHE_DIR":          filepath.Join(g.cache, "triton"),
		"PYTORCH_KERNEL_CACHE_PATH": g.cache,
	}
	set["OOMFLEET_VIRTUAL_CHECK_KERNELS"] = fmt.Sprint(o.CheckKernels)
	maps.Copy(set, o.describeValues())
	var env []string
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		switch _, replaced := set[name]; {
		case (name == "PYTHONPATH" || name == "LD_LIBRARY_PATH" || name == "PATH") && value != "":
			set[name] += ":" + value
		case !replaced && name != "CUDA_VISIBLE_DEVICES":
			env = append(env, entry)
		}
	}
	for name, value := range set {
		env = append(env, name+"="+value)
	}
	return env
}

// Processes returns what each living process holds of a card, its context included.
func (g *GPU) Processes(device int) map[int]proto.Bytes {
	held := map[int]proto.Bytes{}
	folder := filepath.Join(g.options.Folder, "usage")
	entries, _ := os.ReadDir(folder) // without the folder, nothing runs on the card
	for _, entry := range entries {
		var card, pid int
		if _, err := fmt.Sscanf(entry.Name(), "%d-%d", &card, &pid); err != nil || card != device {
			continue
		}
		if syscall.Kill(pid, 0) != nil {
			os.Remove(filepath.Join(folder, entry.Name())) //nolint:errcheck // the C library removes such files too
			continue
		}
		if data, err := os.ReadFile(filepath.Join(folder, entry.Name())); err == nil && len(data) == 8 {
			held[pid] = proto.Bytes(binary.NativeEndian.Uint64(data))
		}
	}
	return held
}

// Kind says what sort of thing a virtual GPU did not know.
type Kind string

const (
	// Value is a line at which a function sized its result by a number that was not computed.
	Value Kind = "value"
	// Number is a line of the user's that got one made-up float, such as a loss, and Array one that got any other
	// made-up values.
	Number Kind = "number"
	Array  Kind = "array"
	// Steers is a Chain by which such values may steer the use of the card. EarlyExit is a break or an exit that
	// they decide, and LeftOut one that a Test did not take.
	Steers, EarlyExit, LeftOut Kind = "steers", "early exit", "left out"
	// Patience is a library's class that stops the job, or lowers its rate, when a score has not improved for a while.
	Patience Kind = "patience"
	// ToTest is a line at which the job branches on such values, or a library may act on them. Only a Test shows how.
	ToTest Kind = "to test"
	// ToVouch is one of the lines that would have to be Vouched, for no Chain to remain.
	ToVouch Kind = "to vouch"
	// ReliedOn is the index of a line in Options.Vouched, without which there would be a further Chain or ToTest.
	ReliedOn Kind = "relied on"
	// ReachedError is the user's line at which a process failed, if made-up values may reach that line.
	ReachedError Kind = "reached error"
	// Caught is a sentence that says which line caught which error.
	Caught Kind = "caught"
	// Following is a process that must search its source for those lines, and Followed one that has.
	Following, Followed Kind = "following", "followed"
	// TooSlow is a process that gave up that search at its time limit.
	TooSlow Kind = "too slow"
	// Most is a line whose mask or filter was not computed, and was taken to keep everything.
	Most Kind = "most"
	// Limit is a line that may end a loop early, and was taken not to.
	Limit Kind = "limit"
	// Optional is a library whose workspace was guessed, and which does without it when memory is short.
	Optional Kind = "optional"
	// Fallback is an operation that had to do without such a workspace, since the card was full.
	Fallback Kind = "fallback"
	// Handler is a line that would have caught an out-of-memory error when the job outgrew the card.
	Handler Kind = "handler"
	// Fault is an error in the virtual GPU's own code that ended a process.
	Fault Kind = "fault"
	// Workspace is a library whose workspace was guessed.
	Workspace Kind = "workspace"
	// Bounded is a guessed workspace that cannot be large: the most MiB that it can take, and then the library.
	Bounded Kind = "bounded"
	// WorkspaceSize is the bytes that were guessed for such a workspace; 0 stands for further sizes.
	WorkspaceSize Kind = "workspace size"
	// Outside is a library whose memory outside PyTorch's allocator was guessed.
	Outside Kind = "outside"
	// Unsupported is a call that was refused with an error.
	Unsupported Kind = "unsupported"
	// OwnRuntime is a library that cannot use the card. Some only look for one, and then go on without.
	OwnRuntime Kind = "runtime"
	// Exception is an error that ended a process, and Download the arguments of `hf download` for what it missed.
	Exception Kind = "exception"
	Download  Kind = "download"
	// Error is why the virtual GPU could not start in a process.
	Error Kind = "error"
)

// Guess is something that a virtual GPU did not know.
type Guess struct {
	Kind Kind `json:"kind"`
	// What is FILE:LINE for the kinds that are lines, and otherwise a library, a function or a sentence.
	What string `json:"what"`
}

// Guesses returns what the machine's processes have reported so far, each once, in order.
func (g *GPU) Guesses() (guesses []Guess, _ error) {
	text, err := os.ReadFile(filepath.Join(g.options.Folder, "guesses"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read what the virtual GPU guessed: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		kind, what, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if guess := (Guess{Kind(kind), what}); !slices.Contains(guesses, guess) {
			guesses = append(guesses, guess)
		}
	}
	return guesses, nil
}
