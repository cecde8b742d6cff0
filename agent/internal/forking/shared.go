package forking

import (
	"encoding/json"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Where agents share a sweep, two of them get its ends. Each compares a fork there at once, and reports that with its
// result. The others adopt such an end if they run the same job from the same imports, and have a fork of their own
// that has equalled a fresh run. Otherwise they record it by themselves. So they do if forks leave files, since one
// interpreter must then be compared at two sizes (see FindSecondSize).
//
// Without sharing, each agent would start the job fresh at both ends. The leader only passes comparisons on and stores
// none, so an agent that misses one records that end itself. The price is a short wait for another agent, of at most
// twice the time of the waiting agent's own fresh run.

// IsSharedEnd reports whether other agents may wait for the comparison at a task's size.
func IsSharedEnd(task proto.Task) bool {
	isOwnSize := func(end proto.Task) bool { return isSameSize(end.Cell, task.Cell) }
	return task.IsShared && task.Kind == proto.TaskRecord && slices.ContainsFunc(listEnds(task), isOwnSize)
}

// FindUnconfirmed returns the reference at a task's size if a fork has yet to be compared with it, or else nil.
func (g *Group) FindUnconfirmed(task proto.Task) *Reference {
	own := g.findReference(task.Cell)
	if g.FreshBecause != "" || own == nil || own.IsConfirmed {
		return nil
	}
	return own
}

func (g *Group) listOwn() []*Reference {
	return lists.Keep(g.references, func(r *Reference) bool { return !r.isAdopted })
}

// FindOwn returns a reference that this agent has run itself, and if possible a confirmed one. It is nil for none.
func (g *Group) FindOwn() *Reference {
	own := g.listOwn()
	if len(own) == 0 {
		return nil
	}
	return chooseEnd(own, slices.MinFunc)
}

// NameComparison returns the fields of a comparison that say which cell it is about.
func (g *Group) NameComparison(cell proto.Cell) proto.ForkComparison {
	return proto.ForkComparison{Group: proto.ShortDigest([]byte(g.key)), SeqLen: cell.SeqLen, Batch: cell.Batch}
}

// DescribeComparison returns what other agents may know of a size.
func (g *Group) DescribeComparison(cell proto.Cell) proto.ForkComparison {
	comparison := g.NameComparison(cell)
	own := g.findReference(cell)
	isCompared := own != nil && own.IsConfirmed && !own.isAdopted
	if isCompared && g.FreshBecause == "" && g.CanShare() {
		comparison.Job = g.digestJob(own)
		comparison.Allocations = own.Run.Allocations
	}
	return comparison
}

// CanShare reports whether comparisons count for other agents than the one that has made them.
func (g *Group) CanShare() bool { return !g.forksLeaveFiles }

// Adopt takes another agent's comparison in the place of a recording of an end, and reports whether it could.
func (g *Group) Adopt(end proto.Task, heard proto.ForkComparison) bool {
	own := g.FindOwn()
	isCompared := own != nil && own.IsConfirmed
	if !isCompared || !g.CanShare() || heard.Job != g.digestJob(own) {
		return false
	}
	adopted := &Reference{Task: end, Run: Run{Allocations: heard.Allocations}, IsConfirmed: true, isAdopted: true}
	g.references = append(g.references, adopted)
	return true
}

// digestJob takes a confirmed reference. It leaves out the order of the imports, which varies with that of sets.
func (g *Group) digestJob(own *Reference) string {
	var parts proto.Parts
	if manifest := own.Run.Evidence.Manifest; manifest != nil {
		parts = manifest.Parts
	}
	modules := lists.Map(g.start.Plan().Modules, func(m Module) string { return m.Name })
	slices.Sort(modules)
	text, _ := json.Marshal([]any{parts, modules}) // strings always encode
	return proto.ShortDigest(text)
}
