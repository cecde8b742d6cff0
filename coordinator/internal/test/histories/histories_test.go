package histories

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var (
	firstHistory = flag.Uint64("history.seed", 1, "the seed of the first random history")
	historyCount = flag.Uint64("history.n", 1, "how many random histories to play")
)

// historyMatrices are the lengths of each matrix.
var historyMatrices = map[string]string{"short": "64, 65", "long": "66, 67"}

// history is a fleet of two GPU models to which random things happen.
type history struct {
	*toyfleet.Rig
	choice *rand.Rand
	steps  []string
	backup *registry.View
	// needs has what a length takes of an ordinary card, for each torch.
	needs map[string]map[int]proto.Bytes
	// largeNeeds is the same for the large script.
	largeNeeds map[string]map[int]proto.Bytes
}

// needOf returns what a length takes of a GPU, with the script that its agent has.
func (h *history) needOf(g *toyfleet.GPU, length int) proto.Bytes {
	needs := h.needs
	if g.Job.IsLarge(proto.Cell{SeqLen: length, GPU: g.Info().Stack.GPU}) {
		needs = h.largeNeeds
	}
	return needs[g.Odd.Torch][length] + g.ContextOffset + g.Odd.Context
}

func newHistory(t *testing.T, memory *toyfleet.CardMemory, seed uint64) *history {
	h := &history{Rig: toyfleet.NewRig(t, memory, toyfleet.SameDriver(5)...), choice: rand.New(rand.NewPCG(seed, 60))}
	h.GPUs[3].Model = toyfleet.SecondModel
	h.GPUs[4].Model = toyfleet.SecondModel
	return h
}

// measureNeeds sweeps every length on an ordinary card under each torch.
func measureNeeds(t *testing.T, memory *toyfleet.CardMemory, script string) map[string]map[int]proto.Bytes {
	needs := map[string]map[int]proto.Bytes{}
	for _, torch := range []string{"", toyfleet.NewTorch} {
		r := toyfleet.NewRig(t, memory, sim.Driver)
		r.Install(script)
		r.GPUs[0].Odd.Torch = torch
		needs[torch] = map[int]proto.Bytes{}
		r.SweepMatrix("all", "seq_len: [64, 65, 66, 67], driver: installed")
		for length := 64; length <= 67; length++ {
			needs[torch][length] = r.QuotaOf(length).Boundary + r.QuotaOf(length).Outside
		}
	}
	return needs
}

func pick[T any](h *history, options ...T) T { return options[h.choice.IntN(len(options))] }

// changeGPUs changes one thing on one, some or all GPUs.
func (h *history) changeGPUs() string {
	context := pick(h, 0, 300*proto.MiB, toyfleet.Firmware)
	ecc := pick(h, 0, 9*proto.GiB)
	upgraded := pick(h, false, true)
	torch := pick(h, "", toyfleet.NewTorch)
	kind, text := pick(h, "context", "context", "context", "ecc", "driver", "torch"), ""
	online := h.Online()
	for _, at := range h.choice.Perm(len(online))[:pick(h, 1, 1, 2, len(online))] {
		g := online[at]
		switch kind {
		case "context":
			g.Odd.Context = context
		case "ecc":
			g.Odd.ECC = ecc
		case "torch":
			g.Odd.Torch = torch
		case "driver":
			if g.Driver, g.ContextOffset = sim.Driver, 0; upgraded {
				g.Driver = toyfleet.NextDriver
				g.ContextOffset = 48 * proto.MiB
			}
		}
		text += fmt.Sprintf(" %s(%s %+v)", g.ID, g.Driver, g.Odd)
	}
	return kind + text
}

func (h *history) sweepOne(name string, remeasure bool) {
	h.SubmitMatrix(name, fmt.Sprintf("seq_len: [%s], driver: installed", historyMatrices[name]), "checks: 0", remeasure)
}

// takeStep does one random thing, and says what.
func (h *history) takeStep() string {
	view := h.Replica.View()
	name := pick(h, "short", "long")
	kind := pick(h, "gpus", "gpus", "gpus", "gpus", "gpus", "gpus", "nodes", "nodes", "nodes", "nodes",
		"sweep", "remeasure", "check", "retract", "remove", "heal", "backup", "leader")
	switch kind {
	case "gpus":
		return h.changeGPUs()
	case "nodes":
		return h.changeNodes(name)
	case "sweep", "remeasure":
		h.sweepOne(name, kind == "remeasure")
		return kind + " " + name
	case "check":
		h.StartCheck()
	case "retract", "remove":
		if len(view.Sweeps) > 1 {
			id := pick(h, slices.Sorted(maps.Keys(view.Sweeps))...)
			_, err := h.Leader.Retract(h.T.Context(), coordinator.RetractRequest{Sweep: id, Remove: kind == "remove"})
			if !errors.As(err, new(*coordinator.RefusedError)) {
				h.Must(err)
			}
			return kind + " " + string(id)
		}
	case "heal":
		h.HealLostStore()
	case "backup":
		if h.backup != nil {
			h.Must(h.Replica.Restore(*h.backup))
			return "restore"
		}
		h.backup = &view
	case "leader":
		h.Elect()
	}
	return kind
}

// sized is what a scheduler is told about one job on one GPU model, for all drivers.
type sized struct {
	quota, formula           proto.Bytes
	replicas                 int
	quotaNames, formulaNames string
}

// ask returns the answers for a length. An amount is 0 if the fleet refuses to give it.
func ask(a quota.Adviser, model string, length int) (s sized) {
	q := toyfleet.QuestionAbout(length)
	q.GPU = model
	if r, err := a.ReplicasOn(q, 0); err == nil {
		s.quota = r.At.Reserve
		s.replicas = r.Replicas
		s.quotaNames = strings.Join(r.At.NotCovered(), "\n")
	}
	book := revision.Open(a.View, a.Index)
	query := revision.Query{Drivers: a.ListDrivers([]string{answer.AllDrivers}, proto.OriginSimulated, model)}
	query.Groups = lists.Keep(a.View.GroupKeys(), func(key registry.GroupKey) bool {
		set := a.View.Coefficients[key]
		return set != nil && set.Models[0].Group.GPU == model
	})
	if len(query.Groups) == 0 {
		return s
	}
	merged := book.Read(query)
	for _, c := range merged.Set.Target(proto.TargetReserve) {
		if c.Domain.Contains(length, 1) {
			s.formula = c.Bytes(length, 1)
			s.formulaNames = nameGaps(book, merged, query, c)
		}
	}
	return s
}

// nameGaps returns the warnings of the GPUs that one piece of a formula does not cover.
func nameGaps(book revision.Book, a revision.Answer, q revision.Query, c proto.Coefficients) string {
	return strings.Join(lift.NewGapFinder(book.Fleet, a.Groups, q.Drivers).Find(c).Warnings().Messages(), "\n")
}

func (h *history) failf(format string, args ...any) {
	h.T.Helper()
	h.T.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(h.steps, "\n"))
}

// wantCoveredOrNamed holds every answer against every GPU. It returns how many answers there were.
func (h *history) wantCoveredOrNamed() (answered int) {
	a := h.FullAdviser()
	for _, length := range []int{64, 67} {
		answers := map[string]sized{
			sim.GPU:              ask(a, sim.GPU, length),
			toyfleet.SecondModel: ask(a, toyfleet.SecondModel, length),
		}
		for _, g := range h.GPUs {
			s := answers[g.Info().Stack.GPU]
			host := g.Info().Host
			need := h.needOf(g, length)
			if s.quota > 0 && (s.quota < need || proto.Bytes(s.replicas)*need > g.Total()) && !strings.Contains(s.quotaNames, host) ||
				s.formula > 0 && s.formula < need && !strings.Contains(s.formulaNames, host) {
				h.failf("length %d needs %s of the %s of %s, and gets %+v", length, need.InMiB(), g.Total().InMiB(), host, s)
			}
			if s.quota > 0 && s.formula > 0 {
				answered++
			}
		}
	}
	return answered
}

// wantPinsKept reads every revision that was ever served. One for all drivers that is too low for a GPU must say so, or name it.
func (h *history) wantPinsKept(pins toyfleet.PinLog) {
	book := revision.Open(h.Replica.View(), &quota.Index{})
	if err := pins.Check(book.View); err != nil {
		h.failf("%v", err)
	}
	queries := toyfleet.FormulaQueries(book)
	for pin := range pins {
		q := queries[pin.Formula]
		q.Revision = pin.Number
		if !q.All || q.OnlyTorch != "" {
			continue
		}
		a := book.Read(q)
		if len(a.Newest) == 0 { // it is lost, or says that it was withdrawn
			continue
		}
		for _, c := range a.Set.Target(proto.TargetReserve) {
			named := nameGaps(book, a, q, c)
			for _, g := range h.GPUs {
				length := c.Domain.SeqLen[1]
				need := h.needOf(g, length)
				isTooLow := c.Bytes(length, 1)+a.Lack(c) < need
				if g.Info().Stack.GPU == c.Group.GPU && isTooLow && !strings.Contains(named, g.Info().Host) {
					h.failf("length %d needs %s of %s, but revision %d gives %s and admits to lack %s",
						length, need, g.ID, pin.Number, c.Bytes(length, 1), a.Lack(c))
				}
			}
		}
	}
}

// amounts returns the answers without their warnings.
func amounts(a quota.Adviser) (all []sized) {
	for _, model := range []string{sim.GPU, toyfleet.SecondModel} {
		for _, length := range []int{64, 67} {
			s := ask(a, model, length)
			all = append(all, sized{quota: s.quota, formula: s.formula, replicas: s.replicas})
		}
	}
	return all
}

// wantNoMemory compares the answers with those of a fleet that has the same results, and sees the GPUs for the first time.
func (h *history) wantNoMemory() {
	a := h.FullAdviser()
	fresh := h.FullAdviser()
	online, _ := h.Agents(h.T.Context())
	fresh.View.Inventory = registry.Inventory{GPUs: map[proto.AgentID]*registry.GPU{}}
	for _, s := range inventory.Sightings(fresh.View, online, h.Now) {
		// That a GPU differed under its last driver is meant to be remembered.
		s.Differed = a.View.Inventory.GPUs[s.ID].Differed
		fresh.View.Inventory.GPUs[s.ID] = &registry.GPU{Sighting: s}
	}
	keepOfflineGPUs(a.View.Inventory, fresh.View.Inventory)
	if got, want := amounts(a), amounts(fresh); !slices.Equal(got, want) {
		h.failf("the answers are %+v, and without the GPUs' past %+v", got, want)
	}
}

// finishGPUs makes all GPUs alike.
func (h *history) finishGPUs() {
	h.endVisits()
	for _, g := range h.GPUs {
		g.Driver, g.ContextOffset, g.Odd = sim.Driver, 0, sim.Oddities{Context: 300 * proto.MiB}
	}
	h.rest()
}

// finish makes all GPUs alike, and measures everything again.
func (h *history) finish() []sized {
	h.finishGPUs()
	for _, name := range []string{"short", "long"} {
		h.sweepOne(name, true)
		h.rest()
	}
	all := amounts(h.FullAdviser())
	for i := range all {
		all[i].formula = 0 // its pieces depend on which sweep brought which cell
	}
	return all
}

// rest lets the fleet finish its work, also on GPUs that were set aside until now.
func (h *history) rest() {
	h.Settle()
	h.Wait(proto.SetAsideFor)
	h.Settle()
}

// TestRandomHistories plays firmware updates, ECC, drivers, torch, sweeps, retractions, removals, healing, restores and
// changes of leader in random order, with results of older releases, GPUs that are never idle, and spot nodes.
// Try more with -history.seed and -history.n.
func TestRandomHistories(t *testing.T) { playHistories(t, *firstHistory, *historyCount) }

func playHistories(t *testing.T, first, count uint64) {
	t.Parallel()
	memory := toyfleet.NewCardMemory()
	needs := measureNeeds(t, memory, toyfleet.SmallScript)
	want := newHistory(t, memory, 0).finish()
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newHistory(t, memory, seed)
			h.needs = needs
			h.sweepOne("short", false)
			h.sweepOne("long", false)
			h.Settle()
			answered := 0
			pins := toyfleet.PinLog{}
			for range 12 {
				h.steps = append(h.steps, h.takeStep())
				h.rest()
				answered += h.wantCoveredOrNamed()
				h.wantNamedTorchCovered()
				h.wantOnlineMajoritiesCovered()
				h.wantNoMemory()
				h.wantPinsKept(pins)
			}
			if answered == 0 {
				h.failf("the fleet refused every question")
			}
			if got := h.finish(); !slices.Equal(got, want) {
				h.failf("with all GPUs alike and measured again, the answers are %+v, and in a new fleet %+v", got, want)
			}
		})
	}
}
