package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// chooseCard returns the card that fractions and shards are of; the zero Card if neither
// the user nor a fleet names one. A share of the measured card is another amount on any other.
func chooseCard(r answer.Recommendation, given cards.Card) cards.Card {
	switch {
	case given.Usable > 0:
		return given
	case r.CardName == "" && (r.IsBuiltIn() || r.IsBorrowed()):
		return cards.Card{}
	}
	return cards.Card{Name: cmp.Or(r.CardName, r.GPU), Usable: r.CardTotal, Source: "the answer"}
}

// setLimit adds the variables that enforce the quota.
func (b *builder) setLimit() error {
	switch {
	case b.r.QuotaKind == proto.QuotaDevice:
		return errors.New("a device quota is the GPU's free memory, which no variable can set: ask with --kind allocator or process")
	case b.r.QuotaKind == proto.QuotaProcess:
		b.vars["CUDA_MPS_PINNED_DEVICE_MEM_LIMIT"] = fmt.Sprintf("0=%dM", wholeMiBUp(b.r.Quota))
		b.addNote("the MPS control daemon enforces this for its clients; without the daemon it does nothing")
	case b.o.isHookOnly:
		b.vars = EnvForJob(b.r, b.o.Torch)
	case b.o.Card.Usable == 0 && b.r.IsBuiltIn() && b.r.CardName == "":
		b.addNote("NO CAP IS SET: PyTorch takes it as a fraction of one card, so name yours with --gpu or --card-memory,")
		b.addNote("or, on %s (other cards need a larger cap), start the job with: %s", b.r.GPU, b.describeRun())
	default:
		b.vars = maps.Collect(maps.All(b.r.Env))
		return b.setFraction(b.vars)
	}
	return nil
}

func (b *builder) addNote(format string, args ...any) {
	b.VarNotes = append(b.VarNotes, fmt.Sprintf(format, args...))
}

// setFraction puts the cap into the variable that the job's torch reads.
func (b *builder) setFraction(vars map[string]string) error {
	card := b.correctTotal()
	b.Device = deviceOf(card)
	share, err := Fraction(b.r.Quota, card.Usable)
	if err != nil {
		return err
	}
	if torch := cmp.Or(b.o.Torch, b.r.Torch); answer.BeforeTorch210(torch) {
		if settings, unread := vars[allocator.EnvConfNew]; unread {
			if delete(vars, allocator.EnvConfNew); !answer.BeforeTorch210(b.r.Torch) { // the answer counts on them
				vars[allocator.EnvConf] = cmp.Or(vars[allocator.EnvConf], settings)
			}
			b.addNote("torch %s does not read %s, which is left out", torch, allocator.EnvConfNew)
		}
		vars[manualFraction] = share
		b.addNote("torch %s has no variable for the cap: use %s", torch, b.describeRun())
		b.addNote("or, on %s only, call this before the first tensor:", card)
		b.addNote(`torch.cuda.set_per_process_memory_fraction(float(os.environ["OOMFLEET_MEMORY_FRACTION"]), 0)`)
		return nil
	}
	if err := checkVariable(b.r); err != nil {
		return b.refuseVariable(err)
	}

	name, older := allocator.EnvConf, "stops with an error"
	_, hasNew := vars[allocator.EnvConfNew]
	// A built-in answer says nothing of the job's torch, and an old one ignores the new name.
	if vars[name] == "" && (hasNew || b.r.IsBuiltIn() && b.o.Torch == "") {
		delete(vars, name)
		name, older, b.Unset = allocator.EnvConfNew, "ignores it", name
	}
	if strings.Contains(vars[name], "per_process_memory_fraction") {
		return fmt.Errorf("%s has a memory fraction already, so the cap would be set twice: leave it out of --env", name)
	}
	// Torch takes a comma at the end, but no empty item.
	vars[name] = strings.TrimLeft(strings.TrimRight(vars[name], ", \t")+",per_process_memory_fraction:"+share, ",")
	if hasNew {
		vars[allocator.EnvConfNew] = vars[name] // versions of torch disagree on which one wins
	}
	if b.r.SettingsUse != proto.SettingsUntouched {
		b.addNote("assumes %s;", leavesSettingsAlone)
	}
	b.addNote("the fraction is for %s only, and torch before 2.10 %s;", card, older)
	b.addNote("with any torch, use instead: %s", b.describeRun())
	return nil
}

// correctTotal returns the card with the total that a fraction is of. People know
// nvidia-smi's, which is larger than torch's and would give too low a cap.
func (b *builder) correctTotal() cards.Card {
	card := b.o.Card
	total := b.r.CardTotal
	if b.r.IsBorrowed() {
		named, _ := cards.Lookup(card.Name)
		if card.Usable < named.Usable { // a MIG slice, or what a desktop leaves free: the higher cap is the safe one
			b.addNote("WARNING: the fraction takes %s as the GPU's total; on a whole %s it sets a higher cap than the reserve allows for", card.Usable.InMiB(), named.Name)
			return card
		}
		if total = named.Usable; card.Warning() == "" {
			return card
		}
	}
	if more := card.Usable - total; total > 0 && more > 0 && more <= answer.MostDriverReserve {
		card.Usable = total
	} else if card.Warning() != "" {
		b.addNote("WARNING: %s, or this cap is too low", card.Warning())
	}
	return card
}

// EnvForAnyTorch returns the answer's variables, with the allocator settings that it counts
// on under the name that every version of torch reads.
func EnvForAnyTorch(r answer.Recommendation) map[string]string {
	env := maps.Clone(r.Env)
	if settings, ok := env[allocator.EnvConfNew]; ok {
		delete(env, allocator.EnvConfNew)
		if _, hidden := env[allocator.EnvConf]; !hidden && !answer.BeforeTorch210(r.Torch) {
			env[allocator.EnvConf] = settings
		}
	}
	return env
}

// envForTorch returns a copy of the answer's variables, under names that a version of torch reads.
func envForTorch(r answer.Recommendation, torch string) map[string]string {
	if answer.BeforeTorch210(torch) {
		return EnvForJob(r, torch)
	}
	return maps.Collect(maps.All(r.Env))
}

// describeRun returns the whole shell line that starts the job under its quota, with any remark as a comment.
func (b *builder) describeRun() string {
	line := PrepareRun(b.r) + runWithCap(b.r, b.r.Quota, b.o.Torch)
	if remark := RemarkOnRun(b.r); remark != "" {
		return line + "  # " + remark
	}
	return line
}

// runWithCap returns the command that starts the answer's job under a cap. The cap holds
// only with the answer's variables.
func runWithCap(r answer.Recommendation, limit proto.Bytes, torch string) string {
	return FormatRun(limit, EnvForJob(r, torch), commandOf(r)...)
}

// FormatRun returns the shell line that starts a command under a cap, with the variables
// that the cap was computed for.
func FormatRun(limit proto.Bytes, env map[string]string, command ...string) string {
	words := []string{"fleetctl", "run", "--cap", fmt.Sprintf("%dMiB", wholeMiBUp(limit))}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		words = append(words, "--env", name+"="+env[name])
	}
	return QuoteCommand(slices.Concat(words, []string{"--"}, command)...)
}

// QuoteCommand returns the words of a command as a shell takes them.
func QuoteCommand(words ...string) string {
	return strings.Join(lists.Map(words, QuoteShell), " ")
}

// RunCommand returns the command that starts a job with the answer's cap and variables;
// empty if it has no cap or does not fit.
func RunCommand(r answer.Recommendation) string {
	if r.AllocatorCap == 0 || r.OverCard() {
		return ""
	}
	return runWithCap(r, r.AllocatorCap, "")
}

// ErrNoCardMemory is returned for a cap that must be a fraction of a card whose memory is not known.
var ErrNoCardMemory = errors.New("the card's memory is needed to compute the fraction: give --card-memory")

// Fraction returns the share of the card whose bytes, cut off as torch does, are at
// least the quota: the smallest such double, in digits that read back to it.
func Fraction(quota, total proto.Bytes) (string, error) {
	if total == 0 {
		return "", ErrNoCardMemory
	}
	x := float64(quota) / float64(total)
	for proto.Bytes(x*float64(total)) < quota {
		x = math.Nextafter(x, 2)
	}
	if x >= 1 {
		return "", errors.New("the quota is the whole card, so the job needs no memory fraction: run it without one")
	}
	return strconv.FormatFloat(x, 'f', -1, 64), nil
}
