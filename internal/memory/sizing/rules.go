package sizing

import "github.com/oomfleet/oomfleet/proto"

// Rule names one reason to ask for more than the boundary. The names appear in JSON answers.
type Rule string

// The rules. Each stands for one doubt, and Rules gives its amount and its reason.
const (
	Script         Rule = "script"
	Addresses      Rule = "addresses"
	Fragmentation  Rule = "fragmentation"
	FailedRun      Rule = "failed-run"
	FailBand       Rule = "fail-band"
	OtherRuns      Rule = "other-runs"
	OtherInputs    Rule = "other-inputs"
	InputOrders    Rule = "input-orders"
	Workspaces     Rule = "workspaces"
	Pages          Rule = "pages"
	Retries        Rule = "retries"
	OtherGPU       Rule = "other-gpu"
	OtherVersion   Rule = "other-version"
	OutsidePyTorch Rule = "outside-pytorch"
	Asked          Rule = "asked"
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
		{Fragmentation, 0, found, "a size that was not replayed exactly may lose more to fragmentation", measured,
			"Its amount depends on the kind of evidence, and on the size of what a memory model guesses."},
		{FailedRun, 0, share{1, 20}, "real runs needed more than was predicted", chosen,
			"The percentage is added above a quota that failed at the same size; " +
				"measure --certify doubles it with each failure. " +
				"If test runs at other sizes kept missing, " +
				"every size that was not run gets the share by which they missed."},
		{FailBand, 0, found, "the cap would lie in a fail band", measured,
			"The cap is moved above a range of caps that are known to run out of memory."},
		{OtherRuns, 0, found, "another run of this job may need more", measured,
			"The cap covers every recording of the job, the upper bound of one that cannot be replayed as a whole, " +
				"and in measure --vary the factor by which the recorded runs varied. " +
				"In a fleet, every size gets the job's noise: " +
				"twice the second largest spread among the runs of one size, " +
				"or twice the spread of the only tested size."},
		{OtherInputs, 0, found, "another input of this size, or a smaller one, needs more", measured,
			"ESMFold is replayed with its default recycles and with padded batches. ESMFold2 gets 64 MiB plus about its pair representation, for other residues. Many inputs never get a lower cap than any of them alone."},
		{InputOrders, 0, share{1, 2}, "the inputs may come in an order that was not replayed", chosen,
			"The cap is raised until all replayed orders fit. The percentage is of what those lose to fragmentation. " +
				"A recording with many steps gets half of it, and a fleet's job whose steps differ in size " +
				"gets between half and an eighth, the less the more orders were replayed."},
		{Workspaces, 0, share{1, 20}, "kernels may take other workspaces", chosen,
			"The job is replayed with the workspaces of another GPU or size. " +
				"A size that has run gets room for its own, even if it did without them. " +
				"A dry run adds those of convolutions, an upper bound for small cuSOLVER and cuFFT problems " +
				"while they are solved, and this percentage of its need for other guesses, " +
				"as far as the card has room."},
		{Pages, 20 * mib, found, "pages of expandable segments may be partly used", measured,
			"A quota gets one page if it is for the whole process, was converted from another kind, " +
				"or if the job varies from run to run, and each group of a plan at least twelve."},
		{Retries, 0, found, "room to avoid allocator retries, which are slow", chosen,
			"A plan raises each cap until PyTorch never has to empty its cache, as far as the card has room."},
		{OtherGPU, 0, share{28, 1000}, "it was measured on another GPU model", chosen,
			"Kernels and workspaces differ between cards. The percentage is of the boundary plus the CUDA context. A built-in workload on a card that has a virtual twin gets only what dry runs on that twin needed."},
		{OtherVersion, 0, found, "another driver or release of torch needs more", measured,
			"For a driver, it is the largest increase among the cells that ran under both. Results from before a firmware or software change get the increase seen since, until they are measured again. Built-in answers cover replays of every release of torch, even with --margin 0, unless --torch names one."},
		{OutsidePyTorch, 16 * mib, found, "memory outside PyTorch varies from run to run", measured,
			"It is added to every reserve. On an H200, the need of a whole process differed from the prediction by up to 10 MiB."},
		{Asked, 0, found, "as asked", chosen,
			"--margin takes the place of all margins but fragmentation and failed-run, which belong to an uncertain boundary. The answer lists those that it replaced."},
	}
}

var definitions = Rules()

func (r Rule) define() *Definition {
	for i := range definitions {
		if definitions[i].Rule == r {
			return &definitions[i]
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
