package workloads

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// WorkspaceVariable sizes the workspace that PyTorch gives to cuBLAS, and the pool that cuBLAS keeps for itself.
const WorkspaceVariable = "CUBLAS_WORKSPACE_CONFIG"

const (
	// hopperWorkspace is PyTorch's cuBLAS workspace on GPUs such as the H200, and otherWorkspace that on most others.
	hopperWorkspace = 32 << 20
	otherWorkspace  = 8320 << 10
	// ltWorkspace is that of cuBLASLt, which PyTorch makes no larger than the one of cuBLAS.
	ltWorkspace = 1 << 20
	// defaultPool is what cuBLAS kept outside the allocator on an H200 without the variable. With each of three
	// values it kept the workspace's size instead.
	defaultPool = 64 * proto.MiB
	// maxWorkspace is far above any useful value.
	maxWorkspace = 64 << 30
)

// workspace is the cuBLAS workspace of a run. The zero value is that of the recordings.
type workspace struct {
	bytes int64
	// isConfigured says that the variable sets the size, which is then the same on every GPU.
	isConfigured bool
}

// resize returns the size that a recorded request of a fixed size has with this workspace.
func (w workspace) resize(recorded int64) int64 {
	if w == (workspace{}) {
		return recorded
	}
	bytes := max(w.bytes, 1) // the templates cannot leave a request out
	switch recorded {
	case hopperWorkspace:
		return bytes
	case ltWorkspace:
		return min(bytes, ltWorkspace)
	}
	return recorded
}

// extraOutside returns how much more than in the recordings cuBLAS may keep outside the allocator. A saving is not
// counted, because it was measured on only one card.
func (w workspace) extraOutside() proto.Bytes { return max(0, proto.Bytes(w.bytes)-defaultPool) }

// WithSmallWorkspace returns the model of a GPU on which PyTorch gives cuBLAS a smaller
// workspace than on the H200. Every later tensor may then land elsewhere.
func (m Model) WithSmallWorkspace() *Model {
	if !m.workspace.isConfigured {
		m.workspace.bytes = otherWorkspace
	}
	return &m
}

var (
	workspaceForm = regexp.MustCompile(`^(:[0-9]{1,9}:[0-9]{1,6})+$`)
	workspacePair = regexp.MustCompile(`:([0-9]+):([0-9]+)`)
)

// WithWorkspaceConfig returns the model of a job that sets WorkspaceVariable to a value.
func (m Model) WithWorkspaceConfig(value string) (*Model, error) {
	if !workspaceForm.MatchString(value) {
		return nil, fmt.Errorf("%s is %.60q, but must have the form :SIZE:COUNT, as in :4096:8",
			WorkspaceVariable, value)
	}
	m.workspace = workspace{isConfigured: true}
	for _, pair := range workspacePair.FindAllStringSubmatch(value, -1) {
		kib, _ := strconv.ParseInt(pair[1], 10, 64) // the pattern has made sure
		count, _ := strconv.ParseInt(pair[2], 10, 64)
		m.workspace.bytes += kib * 1024 * count
		if m.workspace.bytes > maxWorkspace {
			return nil, fmt.Errorf("%s asks for more than %s: its sizes are in KiB, as in :4096:8",
				WorkspaceVariable, proto.Bytes(maxWorkspace).InUnits())
		}
	}
	return &m, nil
}
