package registry

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// HistoryLimit is how many earlier coefficient sets are kept for each key, and
// how many earlier settlements for each cell.
const HistoryLimit = 16

// Machine is the replicated state. Apply is called by one goroutine, in log
// order; View by any number of goroutines at any time. The same commands with
// the same indices and times give the same state on every node.
type Machine struct {
	mu sync.Mutex // guards the rest
	// v is the state. Its maps are written only through own.
	v View
	// owned points to those of its maps that no other view shares.
	owned []any
	// carriesRuns and keepsLate are the CarryRuns and KeepLate of the command that is being applied.
	carriesRuns, keepsLate bool
}

// New returns an empty machine at index 0.
func New() *Machine {
	return &Machine{v: View{
		Sweeps: map[proto.MatrixID]*Sweep{}, Settlements: map[Key][]*Settlement{}, Programs: map[FamilyKey]*Program{},
		Coefficients: map[GroupKey]*CoefficientSet{}, History: map[GroupKey][]*CoefficientSet{}, Served: map[GroupKey][]*Revision{},
		Members: map[string]Member{}, Inventory: Inventory{GPUs: map[proto.AgentID]*GPU{}},
	}}
}

// Apply applies one entry of the log and says what came of it. at is the
// entry's time as the leader wrote it; a time before the last one is taken as
// the last one, so that log time never runs backward when the leader changes.
// What a command may not do is refused in the reply, on every node alike.
// The machine keeps what cmd reaches; the caller must not change it any more.
//
// Apply panics when local state can no longer be trusted: on a command version
// that this build does not know (another node may have applied it) and on an
// index that is not above the last one.
func (m *Machine) Apply(index uint64, at time.Time, cmd Command) Reply {
	m.mu.Lock()
	defer m.mu.Unlock()
	if index <= m.v.AppliedIndex {
		panic(fmt.Sprintf("registry: entry %d comes after entry %d", index, m.v.AppliedIndex))
	}
	if cmd.Version < 1 || cmd.Version > NewestCommandVersion() {
		panic(fmt.Sprintf("registry: entry %d has command version %d and this build applies 1 to %d: "+
			"upgrade this node and start it again, nothing is lost", index, cmd.Version, NewestCommandVersion()))
	}
	m.v.AppliedIndex = index
	if at = at.UTC().Round(0); at.After(m.v.AppliedTime) {
		m.v.AppliedTime = at
	}
	if err := cmd.Validate(); err != nil {
		return Reply{Index: index, Refused: err.Error()}
	}
	before := m.v.Records
	m.carriesRuns, m.keepsLate = cmd.CarryRuns, cmd.KeepLate
	reply := cmd.operations()[0](m)
	if cmd.CarryRuns {
		m.carryRunsLocked(before, cmd.CarrySpread)
	}
	reply.Index = index
	return reply
}

// operations returns a function that applies it for each operation in the command.
func (c Command) operations() []func(*Machine) Reply {
	return slices.Concat(
		operation(c.AddSweep, (*Machine).addSweepLocked),
		operation(c.CancelSweep, (*Machine).cancelSweepLocked),
		operation(c.Issue, (*Machine).issueLocked),
		operation(c.TakeResult, (*Machine).takeResultLocked),
		operation(c.SetPrediction, (*Machine).setPredictionLocked),
		operation(c.SetProgram, (*Machine).setProgramLocked),
		operation(c.Settle, (*Machine).settleLocked),
		operation(c.SetCoefficients, (*Machine).setCoefficientsLocked),
		operation(c.SetMember, (*Machine).setMemberLocked),
		operation(c.SetVerdict, (*Machine).setVerdictLocked),
		operation(c.Acknowledge, (*Machine).acknowledgeLocked),
		operation(c.UpdateInventory, (*Machine).updateInventoryLocked),
		operation(c.Retract, (*Machine).retractLocked),
		operation(c.AddRevisions, (*Machine).addRevisionsLocked),
		operation(c.UpdateJobs, (*Machine).updateJobsLocked),
		operation(c.UpdateSuspicions, (*Machine).updateSuspicionsLocked),
		operation(c.NoteNoFormula, (*Machine).noteNoFormulaLocked),
		operation(c.Dismiss, (*Machine).dismissLocked),
		operation(c.NoteBackup, (*Machine).noteBackupLocked),
		operation(c.NameFleet, (*Machine).nameFleetLocked),
		operation(c.SetSettling, (*Machine).setSettlingLocked),
	)
}

func operation[T any](arguments *T, apply func(*Machine, *T) Reply) []func(*Machine) Reply {
	if arguments == nil {
		return nil
	}
	return []func(*Machine) Reply{func(m *Machine) Reply { return apply(m, arguments) }}
}

// View is the state after the last applied entry. It costs nothing until the
// next Apply, which copies the maps it writes to, and of Records one path;
// records, sweeps and sets are never changed in place.
func (m *Machine) View() View {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.owned = nil
	return m.v
}

// Hash is a hash of the whole state: nodes at the same applied index have the
// same hash, or one of them must not be trusted. It costs as much as writing a
// snapshot.
func (m *Machine) Hash() string { return m.View().Hash() }

// Same reports whether two views share one of their maps, which has not changed
// between them then. It takes no time; maps that are not the same may be equal.
func Same[K comparable, V any](a, b map[K]V) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

// own returns one of the machine's maps for writing. It copies the map first if a view shares it.
func own[K comparable, V any](m *Machine, field *map[K]V) map[K]V {
	if !slices.Contains(m.owned, any(field)) {
		m.owned, *field = append(m.owned, field), maps.Clone(*field)
	}
	if *field == nil {
		*field = map[K]V{}
	}
	return *field
}
