package snapshot

import (
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Frame is a line of Python.
type Frame struct {
	File     string
	Line     int64
	Function string
}

// Site is the Python stack of an allocation. Equal sites of one snapshot are one
// pointer.
type Site struct {
	// At is the innermost line outside PyTorch itself, or PyTorch's innermost
	// where the stack has no other.
	At Frame
	// From is the innermost line of the user's own code. It is zero where the
	// stack has none.
	From Frame

	frames *[]*frameInfo // behind a pointer, so that sites stay comparable
}

// frameInfo is a frame and whose code it is. Stacks share them.
type frameInfo struct {
	Frame
	torch, user bool
}

// Frames returns the whole stack, innermost first, with the paths as recorded.
// A nil site has none.
func (s *Site) Frames() []Frame {
	if s == nil || s.frames == nil {
		return nil
	}
	return lists.Map(*s.frames, func(f *frameInfo) Frame { return f.Frame })
}

func newSite(frames []*frameInfo) *Site {
	s := &Site{frames: &frames}
	for _, f := range frames {
		if s.At.File == "" && !f.torch {
			s.At = f.Short()
		}
		if f.user {
			s.From = f.Short()
			break
		}
	}
	if s.At.File == "" {
		s.At = frames[0].Short()
	}
	return s
}

// Short returns the frame with forward slashes, and without the folder that its
// package is installed in.
func (f Frame) Short() Frame {
	f.File = strings.ReplaceAll(f.File, `\`, "/")
	for _, folder := range []string{"site-packages/", "dist-packages/"} {
		if _, inPackage, ok := strings.Cut(f.File, folder); ok {
			f.File = inPackage
		}
	}
	return f
}

var (
	// torchSource matches PyTorch's files in a source checkout.
	torchSource = regexp.MustCompile(`/torch/(?:(?:nn|optim|autograd|amp|cuda|distributed|fx)/|_[a-z]|functional\.py|utils/(?:_[a-z]|checkpoint\.py))`)
	// sandboxCopy matches the folder in which a dry run may see the user's files.
	sandboxCopy = regexp.MustCompile(`^.*/fleetctl-dry-run-.*/sandbox-(?:copy|originals)/`)
	// foreignCode matches files outside installed packages that the user did not write.
	foreignCode = regexp.MustCompile(strings.Join([]string{
		`/lib(?:64)?/python[0-9]`, `^[A-Za-z]:/.*/Lib/`, // the standard library
		`/torchinductor_`, `/c[a-z0-9]{51}\.py$`, `_compiled_cache/`, // compilers' output
		`_(?:propagate|edge_updater)_[a-z0-9_]{8}\.py$`, `_pyg/tmp`, `/pyg/message_passing/`, // PyTorch Geometric's templates
		`/transformers_modules/`, `/torch/hub/`, // downloaded models
		`/(?:debugpy|pydev)/`, `(?:^|/)(?:sitecustomize|_?oomfleet[a-z_]*)\.py$`, // debuggers and our hooks
		`/(?:fleetctl|oomfleet)-.*/recorder\.py$`,
	}, "|"))
)

func describeFrame(f Frame) *frameInfo {
	f.File = sandboxCopy.ReplaceAllLiteralString(f.File, "/")
	short := f.Short().File
	installed := len(short) < len(f.File)
	info := &frameInfo{Frame: f, torch: strings.HasPrefix(short, "torch/") || !installed && torchSource.MatchString(short)}
	generated := f.File == "<string>" && f.Function != "<module>" // methods of dataclasses, but not python -c
	info.user = !installed && !info.torch && !generated && !foreignCode.MatchString(short)
	return info
}

// isPython is whether a file of a stack is Python source, typed input and a
// notebook's cell included.
func isPython(file string) bool {
	return strings.HasSuffix(file, ".py") || file == "<string>" || file == "<stdin>" ||
		strings.HasPrefix(file, "<") && (strings.Contains(file, "python-input-") || strings.HasPrefix(file, "<command-"))
}
