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
	FailingOrder      Rule = "failing-order"
	StepOrders        Rule = "step-orders"
	Convolutions      Rule = "convolutions"
	SafeGuesses       Rule = "safe-guesses"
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
	MissedChecks      Rule = "missed-checks"
	Fragmentation     Rule = "fragmentation"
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
			"The percentage is of the boundary. Recordings of different builds of our own runner differed by 4 MiB at most."},
		{Addresses, 24 * mib, found, "the boundary depends on the addresses that the driver assigns", measured,
			"It is added to a boundary that was predicted and not tested. On an H200, the worst prediction was 22 MiB off."},
		{OutsidePyTorch, 16 * mib, found, "memory outside PyTorch varies from run to run", measured,
			"It is added to every reserve. On an H200, the need of a whole process differed from the prediction by up to 10 MiB."},
		{OtherGPU, 0, share{28, 1000}, "it was measured on another GPU model", chosen,
			"Kernels and workspaces differ between cards. The percentage is of the boundary plus the CUDA context. A built-in workload on a card that has a virtual twin gets only what dry runs on that twin needed."},
		{Asked, 0, found, "as asked", chosen,
			"--margin takes the place of the usual margins. The answer lists those that it replaced."},
		{OtherTorch, 0, found, "another release of torch needs more; name yours with --torch", measured,
			"The built-in data comes from one release of torch. Even with --margin 0, the cap also covers replays of the other releases."},
		{FailBand, 0, found, "the cap would lie in a fail band", measured,
			"The cap is moved above a range of caps that are known to run out of memory."},
		{LargestRecording, 0, found, "another recording of this job needs more", measured,
			"The cap covers every recording of the same job."},
		{ExpandablePages, 20 * mib, found, "expandable segments may reserve beyond an allocator quota", measured,
			"It is added to a boundary that was converted from another kind of quota. PyTorch may map one page of this size beyond its cap."},
		{DriverChange, 0, found, "the job was measured under another driver", measured,
			"The margin is the largest increase among the cells that ran under both drivers."},
		{DoubtfulModel, 0, share{1, 25}, "the built-in memory model was not checked at this size", chosen,
			"The percentage is of the boundary."},
		{NotReplayed, 0, share{1, 3}, "the run is too large to replay", measured,
			"The boundary is then estimated as the peak of all tensors plus this percentage. The largest replayed runs needed up to 25 % more."},
		{RealProteins, 0, found, "a call of infer() on real proteins needs more", measured,
			"ESMFold is replayed again with its default recycles and with padded batches."},
		{Residues, 0, found, "the need depends on the protein's residues", measured,
			"ESMFold2 gets 64 MiB plus about the size of its pair representation. In replays, that covered other proteins."},
		{Workspaces, 0, found, "kernels may take other workspaces", measured,
			"The job is replayed with the workspaces that another GPU, or a size that was not recorded, may have."},
		// InputOrders and StepOrders differ because they are shares of different amounts. The first starts from a
		// boundary, which already holds one input's fragmentation. The second starts from the tensors alone.
		{InputOrders, 0, share{1, 2}, "an allowance for input orders that were not replayed", chosen,
			"Many inputs in one process need more than the largest input alone. The percentage is of that extra memory."},
		{StepOrders, 0, share{1, 4}, "the job's steps differ in size, and may come in another order", chosen,
			"The cap covers replays in other orders, plus this percentage of what they lose to fragmentation, or twice that if there are few steps."},
		{LargestInput, 0, found, "to reach the cap recommended for the largest input alone", measured,
			"Many inputs never get a lower cap than any of them alone. In chunks, a slightly shorter ESMFold input can need up to twice its pair representation more."},
		{FailingOrder, 0, found, "one order of the inputs runs out of memory under a lower cap", measured,
			"All orders are replayed under the final cap, which is raised until they fit."},
		{Convolutions, 0, found, "room for the usual workspaces of convolutions, without which the job is slower", chosen,
			"A dry run's boundary lets cuDNN do without a workspace that does not fit. The cap covers them all, as far as the card has room."},
		{SafeGuesses, 0, share{1, 20}, "a real run may take other workspaces or smaller sizes than the dry run guessed", chosen,
			"Both can fragment memory in another way. The percentage is of the need, and is added as far as the card has room."},
		{PartialRecording, 0, found, "the recording cannot be replayed as a whole, so the cap covers its upper bound", measured,
			"The margin is the distance from the least that the job needs to the most that it reserved."},
		{FailedRun, 0, share{1, 20}, "a real run ran out of memory under a lower cap", chosen,
			"measure --certify raises the cap by this percentage, which doubles with each failure, and at least by the allocation that failed. A fleet adds it above a quota that failed at the same size."},
		{VaryingRuns, 0, found, "the job's steps vary in size, or its first run compiles", measured,
			"measure --vary raises its prediction by the same factor that the recorded runs needed."},
		{HigherCaps, 0, share{1, 33}, "a slightly larger card must not meet a fail band", chosen,
			"measure --vary checks that its largest value also fits when the cap is raised by this percentage, and by half of it."},
		{AssumedContext, proto.GiB, found, "the driver does not report the size of the CUDA context", chosen,
			"measure --vary then adds this amount to the reserve. On an H200, ESMFold holds 689 MiB outside PyTorch."},
		{PlanPages, 240 * mib, found, "other batches leave other pages of expandable segments partly used", measured,
			"In a plan, each group of proteins gets at least this margin."},
		{PlanRetries, 0, found, "room to avoid allocator retries, which are slow", chosen,
			"A plan raises each cap until PyTorch never has to empty its cache, as far as the card has room."},
		{BetweenReplays, 0, share{1, 20}, "a size between those that were replayed may need more", measured,
			"A formula that was checked only at some sizes gets this percentage of the boundary, or less if memory grows smoothly at those sizes."},
		{BetweenSweptCells, 0, share{1, 20}, "no memory model covers the sizes between the swept cells", measured,
			"The formula gets this percentage of the boundary. In replays of ESMFold, lengths between swept ones needed up to 4.5 % more."},
		{Fragmentation, 0, share{1, 2}, "a size that was neither run nor replayed may lose more to fragmentation", measured,
			"Without expandable segments, the margin above is raised to this percentage of the memory that grows with the input, except for ESMFold. In replays, a small GPT lost nearly that much. A formula that rests on few replays gets half as much."},
		{ChunkSpikes, 0, share{1, 4}, "with chunks or garbage collection, single lengths need much more than their neighbours", measured,
			"If a formula was not checked at every length, its allowance is raised to this percentage of the memory that grows with the input."},
		{MissedChecks, 0, found, "check runs of this job kept needing more than was predicted", measured,
			"Every size that was not run itself gets the percentage of the boundary by which those runs were missed."},
	}
}

var definitions = Rules()

func (r Rule) define() Definition {
	for _, d := range definitions {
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
