package sizing

import "github.com/oomfleet/oomfleet/proto"

// Rule names one reason to ask for more than the boundary. The names appear in JSON answers.
type Rule string

// The rules. Rules gives the amount and the reason of each.
const (
	Script            Rule = "script"
	Addresses         Rule = "addresses"
	OutsidePyTorch    Rule = "outside-pytorch"
	OtherGPU          Rule = "other-gpu"
	OtherTorch        Rule = "other-torch"
	Asked             Rule = "asked"
	FailBand          Rule = "fail-band"
	LargestRecording  Rule = "largest-recording"
	ExpandablePages   Rule = "expandable-pages"
	DriverChange      Rule = "driver-change"
	DoubtfulModel     Rule = "doubtful-model"
	NotReplayed       Rule = "not-replayed"
	RealProteins      Rule = "real-proteins"
	Residues          Rule = "residues"
	Workspaces        Rule = "workspaces"
	InputOrders       Rule = "input-orders"
	LargestInput      Rule = "largest-input"
	ShorterInputs     Rule = "shorter-inputs"
	FailingOrder      Rule = "failing-order"
	StepOrders        Rule = "step-orders"
	PartialRecording  Rule = "partial-recording"
	FailedRun         Rule = "failed-run"
	VaryingRuns       Rule = "varying-runs"
	HigherCaps        Rule = "higher-caps"
	AssumedContext    Rule = "assumed-context"
	PlanPages         Rule = "plan-pages"
	PlanRetries       Rule = "plan-retries"
	BetweenReplays    Rule = "between-replays"
	BetweenSweptCells Rule = "between-swept-cells"
	ChunkSpikes       Rule = "chunk-spikes"
)

// Definition is all that is known about a rule. A rule without a Fixed amount or a Share has its amount
// worked out for each job, by a replay or from measurements.
type Definition struct {
	Rule  Rule
	Fixed proto.Bytes
	// Share is a numerator and a denominator.
	Share [2]proto.Bytes
	// Reason is what an answer says, unless its caller knows more.
	Reason string
	// Measured is false for an amount that was chosen.
	Measured bool
	// Detail says where the rule applies, and what its amount rests on.
	Detail string
}

// Rules returns every rule, in the order of `fleetctl help margins`.
func Rules() []Definition {
	const measured, chosen, mib = true, false, proto.MiB
	type share = [2]proto.Bytes
	var found share
	return []Definition{
		{Script, 0, share{1, 100}, "an allowance for a script that differs a little from the recorded run", chosen,
			"A share of the boundary. Recordings of different builds of our own runner differed by 4 MiB at most."},
		{Addresses, 24 * mib, found, "the boundary depends on the addresses that the driver assigns", measured,
			"For boundaries from a replay. On an H200, the worst prediction was 22 MiB off."},
		{OutsidePyTorch, 16 * mib, found, "memory outside PyTorch varies from run to run", measured,
			"In every reserve. On an H200, boundaries of whole processes lay up to 10 MiB from the prediction."},
		{OtherGPU, 0, share{28, 1000}, "it was measured on another GPU model", chosen,
			"A share of the boundary and the CUDA context. Kernels and workspaces differ between cards. For ESMFold on an RTX 5090 it is cautious."},
		{Asked, 0, found, "as asked", chosen,
			"--margin takes the place of the usual margins. The answer lists those that it replaced."},
		{OtherTorch, 0, found, "another release of torch needs more; name yours with --torch", measured,
			"For built-in cells, which ran on one release: even with --margin 0, the cap covers replays of the others."},
		{FailBand, 0, found, "the cap would lie in a fail band", measured,
			"The cap is moved above a range of caps that are known to run out of memory."},
		{LargestRecording, 0, found, "another recording of this job needs more", measured,
			"The cap covers every recording of the same job."},
		{ExpandablePages, 20 * mib, found, "expandable segments may reserve beyond an allocator quota", measured,
			"For a boundary converted from another kind of quota. A cap does not count the last page, which has this size."},
		{DriverChange, 0, found, "the job was measured under another driver", measured,
			"The largest growth among the cells that ran under both drivers."},
		{DoubtfulModel, 0, share{1, 25}, "the built-in memory model was not checked at this size", chosen,
			"A share of the boundary."},
		{NotReplayed, 0, share{1, 3}, "the run is too large to replay", measured,
			"A share of the tensors' peak, counted in the boundary. Replays of the largest runs lie up to a quarter above that peak."},
		{RealProteins, 0, found, "a call of infer() on real proteins needs more", measured,
			"ESMFold is replayed again with its default recycles and with padded batches."},
		{Residues, 0, found, "the need depends on the protein's residues", measured,
			"For ESMFold2: 64 MiB and about one pair tensor, which covered other proteins in replays."},
		{Workspaces, 0, found, "kernels may take other workspaces", measured,
			"The job is replayed with the workspaces that another GPU, or a size that was not recorded, may have."},
		// InputOrders and StepOrders differ because they are shares of different amounts. The first starts from a
		// boundary, which already holds one input's fragmentation. The second starts from the tensors alone.
		{InputOrders, 0, share{1, 2}, "an allowance for input orders that were not replayed", chosen,
			"For many inputs in one process: a share of what the replayed orders need beyond the largest input alone."},
		{StepOrders, 0, share{1, 4}, "the job's steps differ in size, and may come in another order", chosen,
			"For a recording: what simulated orders need, plus a share of all their fragmentation. The share is doubled for a few steps."},
		{LargestInput, 0, found, "to reach the cap recommended for the largest input alone", measured,
			"Many inputs never get a lower cap than the largest of them."},
		{ShorterInputs, 0, found, "with chunks, a slightly shorter input can need more than the longest; expandable segments avoid that", measured,
			"The cap of each such input or, if there are many, up to two pair tensors."},
		{FailingOrder, 0, found, "one order of the inputs runs out of memory under a lower cap", measured,
			"All orders are replayed under the final cap, which is raised until they fit."},
		{PartialRecording, 0, found, "the recording cannot be replayed as a whole, so the cap covers its upper bound", measured,
			"From the least that the job needs up to the most that it reserved."},
		{FailedRun, 0, share{1, 20}, "a real run ran out of memory under a lower cap", chosen,
			"For measure --certify: a share of that cap, doubled with each failure, or the refused request if that is larger."},
		{VaryingRuns, 0, found, "the job's steps vary in size, or its first run compiles", measured,
			"For measure --vary: a prediction grows by the same factor as the recorded runs did."},
		{HigherCaps, 0, share{1, 33}, "a slightly larger card must not meet a fail band", chosen,
			"For measure --vary: the largest value must also fit under caps that are this much higher, and half as much."},
		{AssumedContext, proto.GiB, found, "the driver does not report the size of the CUDA context", chosen,
			"For measure --vary: it is added to the reserve. On an H200, ESMFold holds 689 MiB outside PyTorch."},
		{PlanPages, 240 * mib, found, "other batches leave other pages of expandable segments partly used", measured,
			"For plan: the least margin of a group. The tests replay every batch of a plan under its cap."},
		{PlanRetries, 0, found, "room to avoid allocator retries, which are slow", chosen,
			"For plan: up to the cap from which there are no retries, as far as the card has room."},
		{BetweenReplays, 0, share{1, 20}, "a size between those that were replayed may need more", measured,
			"For formulas that were checked on a sample: a share of the boundary or, where the sample is smooth, a third of its scatter."},
		{BetweenSweptCells, 0, share{1, 20}, "no memory model covers the sizes between the swept cells", measured,
			"For formulas: a share of the boundary. In replays of ESMFold, lengths between swept ones needed up to 4.5 % more than a curve through them."},
		{ChunkSpikes, 0, share{1, 4}, "with chunks, single lengths need much more than their neighbours", measured,
			"For formulas that were not checked at every length: the two rules above are raised to this share of the memory beyond the weights."},
	}
}

func (r Rule) define() Definition {
	for _, d := range Rules() {
		if d.Rule == r {
			return d
		}
	}
	panic("sizing: no definition of rule " + r)
}

// Fixed returns the rule's fixed amount.
func (r Rule) Fixed() proto.Bytes { return r.define().Fixed }

// ShareOf returns the rule's share of an amount, not rounded.
func (r Rule) ShareOf(amount proto.Bytes) proto.Bytes {
	share := r.define().Share
	return amount / max(1, share[1]) * share[0]
}
