// Package parts lists what an answer must cover, and whose results may answer for that. Quotas and formulas use the
// same list, and differ only in their arithmetic.
//
// A Part is one version of the job under one driver and one torch. An answer has a part for every driver that was
// asked for, even if no GPU has it yet, for every version that the hosts run, and for every torch in use that has
// results. It takes the largest amounts of its parts, and all their warnings.
//
// Start reading at Fleet.List and Ask. Fleet.Match finds the results that a question for a quota means, and a Situation
// holds one table against the GPUs as they are now.
package parts

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Scope is what a question is about.
type Scope struct {
	Origin proto.Origin
	GPU    string
	// Drivers are those under which the answer must hold.
	Drivers []Driver
	// Results are all that may answer: one variant of a job, in any version and under any driver. It is never empty.
	Results []Results
}

// Results is a table, with the versions of torch for which it can answer apart.
type Results struct {
	*facts.Table
	Torches []string
}

// Key names some results. An empty Torch leaves the choice to them.
type Key struct {
	Table *facts.Table
	Torch string
}

// Part is one version of a job under one driver and torch.
type Part struct {
	Version proto.Workload
	Driver  Driver
	// Torch is empty unless the job has run under several.
	Torch string
	// From lists the results that may answer for the part: its own first, and then those that may stand in.
	From []Key

	installation *installation
}

// List returns the parts of an answer.
func (f *Fleet) List(s Scope) (parts []Part) {
	inUse := map[*facts.Table][]string{}
	for _, r := range s.Results {
		inUse[r.Table] = f.chooseTorches(r)
	}
	for _, installed := range f.listInstallations(s) {
		for _, driver := range s.Drivers {
			if slices.Contains(installed.othersDrivers, driver.Version) {
				continue
			}
			tables := installed.listTables(driver.Version)
			for _, torch := range listTorches(tables, inUse) {
				part := Part{Version: installed.version, Driver: driver, Torch: torch, installation: installed}
				for _, t := range tables {
					part.From = append(part.From, listKeys(t, torch, inUse[t])...)
				}
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// chooseTorches returns those of some results' versions that their GPUs have, or nil if there is no choice to make.
func (f *Fleet) chooseTorches(r Results) []string {
	hasOneTorch := len(r.Torches) == 1
	if len(r.Torches) == 0 || (hasOneTorch && !r.HasRecordedBesides(r.Torches[0])) {
		return nil
	}
	gpus := f.pool(r.Table, r.Group.Driver)
	// The first runs under a version say all that is known of it, so they count for as long as a GPU may have it.
	needsOtherRuns := hasOneTorch && !gpus.HasOnlyTorch(r.Torches[0])
	if needsOtherRuns || !followsAgentsTorch(r.Table, gpus) {
		return nil
	}
	return lists.Keep(r.Torches, func(torch string) bool { return torch != "" && gpus.HasTorch(torch) })
}

// listTorches returns the versions that need a part of their own, or else "" for one part that stands for all GPUs.
func listTorches(tables []*facts.Table, inUse map[*facts.Table][]string) (torches []string) {
	for _, t := range tables {
		torches = lists.AddNew(torches, inUse[t]...)
	}
	if len(torches) == 0 {
		return []string{""}
	}
	slices.Sort(torches)
	return torches
}

// listKeys returns the ways to ask a table about a torch, the best first. inUse are the versions that it can tell
// apart.
func listKeys(t *facts.Table, torch string, inUse []string) (keys []Key) {
	if slices.Contains(inUse, torch) {
		keys = append(keys, Key{t, torch})
	}
	for _, other := range inUse {
		if other != torch {
			keys = append(keys, Key{t, other})
		}
	}
	return append(keys, Key{Table: t})
}

// OwnTable returns the results of the part's own version and driver, or nil if it has none.
func (p Part) OwnTable() *facts.Table {
	if first := p.From[0]; p.hasVersionOf(first) && p.HasDriverOf(first) {
		return first.Table
	}
	return nil
}

// IsFinishedWithout reports whether some results are another version's, and the part's own sweep has ended.
func (p Part) IsFinishedWithout(from Key) bool {
	own := p.OwnTable()
	return !p.hasVersionOf(from) && own != nil && !own.IsInWork
}

// HasResultsUnderDriver reports whether any version of the job has results under the part's driver.
func (p Part) HasResultsUnderDriver() bool { return slices.ContainsFunc(p.From, p.HasDriverOf) }

func (p Part) hasVersionOf(key Key) bool { return key.Table.Group.Workload.Equal(p.Version) }

// HasDriverOf reports whether some results were measured under the part's driver.
func (p Part) HasDriverOf(key Key) bool { return key.Table.Group.Driver == p.Driver.Version }

// hasTorchOf is false only if the key's table has results for the part's torch, and they were passed over.
func (p Part) hasTorchOf(key Key) bool {
	return p.Torch == "" || key.Torch == p.Torch || !slices.Contains(p.From, Key{key.Table, p.Torch})
}

// Warnings says that some results only stand in for the part, if that is so.
func (p Part) Warnings(from Key) (warnings warning.List) {
	if !p.hasVersionOf(from) {
		warnings = warnings.With(wording.StandInVersion())
	}
	if !p.HasDriverOf(from) {
		warnings = warnings.With(wording.StandInDriver(p.Driver.Version))
	}
	if !p.hasTorchOf(from) {
		warnings = warnings.With(wording.StandInTorchInUse(p.Torch, from.Table.FullTorch(from.Torch)))
	}
	return warnings
}
