package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// chooseCard returns the card that fractions and shards are of.
func chooseCard(r quota.Recommendation, given cards.Card) cards.Card {
	if given.Usable > 0 || r.BorrowedFor != "" { // a share of the lender's total would be another amount on this card
		return given
	}
	return cards.Card{Name: r.GPU, Usable: r.CardTotal}
}

// setLimit adds the variables that enforce the quota.
func (b *builder) setLimit() error {
	vars, notes, err := limitVars(b.r, b.o)
	b.setVars(vars)
	b.VarNotes = append(b.VarNotes, notes...)
	return err
}

// limitVars returns the environment that the answer holds under: the question's own,
// and what sets the quota. notes are comments on them.
func limitVars(r quota.Recommendation, o Options) (vars map[string]string, notes []string, err error) {
	vars = maps.Clone(r.Env)
	if vars == nil {
		vars = map[string]string{}
	}
	switch r.QuotaKind {
	case proto.QuotaProcess:
		vars["CUDA_MPS_PINNED_DEVICE_MEM_LIMIT"] = fmt.Sprintf("0=%dM", wholeMiBUp(r.Quota))
		return vars, []string{"the MPS control daemon enforces this for its clients; without the daemon it does nothing"}, nil
	case proto.QuotaDevice:
		return nil, nil, errors.New("no variable sets a device quota, which is what the card has left: ask with --kind allocator or process")
	}
	total, notes := torchTotal(r, o.Card.Usable)
	share, err := Fraction(r.Quota, total)
	if err != nil {
		return nil, nil, err
	}
	if r.Torch = cmp.Or(o.Torch, r.Torch); quota.BeforeTorch210(r.Torch) {
		if _, dead := vars[allocator.EnvConfNew]; dead {
			delete(vars, allocator.EnvConfNew)
			notes = append(notes, fmt.Sprintf("torch %s does not read %s, which is left out: the answer holds without it", r.Torch, allocator.EnvConfNew))
		}
		vars["OOMFLEET_MEMORY_FRACTION"] = share
		return vars, append(notes, fmt.Sprintf("torch %s has no variable for it; call in the job, before the first tensor:", r.Torch),
			`torch.cuda.set_per_process_memory_fraction(float(os.environ["OOMFLEET_MEMORY_FRACTION"]), 0)`), nil
	}
	name := allocator.EnvConf
	if _, given := vars[allocator.EnvConfNew]; given && vars[allocator.EnvConf] == "" {
		name = allocator.EnvConfNew
	}
	if strings.Contains(vars[name], "per_process_memory_fraction") {
		return nil, nil, fmt.Errorf("%s sets a memory fraction already, and a limit that is set twice is a mistake: leave it out of --env", name)
	}
	parts := []string{"per_process_memory_fraction:" + share}
	if given := strings.TrimRight(vars[name], ", \t"); given != "" { // torch takes a comma at the end, and no empty item
		parts = []string{given, parts[0]}
	}
	vars[name] = strings.Join(parts, ",")
	if _, both := vars[allocator.EnvConfNew]; both {
		vars[allocator.EnvConfNew] = vars[name] // versions of torch disagree on which one wins
	}
	return vars, append(notes, "the key per_process_memory_fraction is known to torch from 2.10 on; an older one refuses it"), nil
}

// torchTotal returns the total that a fraction is of. People know nvidia-smi's,
// which is larger than torch's and gives a cap that is too low. Of the measured card the
// right one is known; of another, whole MiB tell that it is not from torch.
func torchTotal(r quota.Recommendation, total proto.Bytes) (_ proto.Bytes, notes []string) {
	switch more := total - r.CardTotal; {
	case total == 0 || more == 0:
	case r.CardTotal > 0 && r.BorrowedFor == "" && more > 0 && more <= quota.MostDriverReserve:
		notes = []string{fmt.Sprintf("the fraction is of the %s that torch counts of this card, not of the given %s", mib(r.CardTotal), mib(total))}
		total = r.CardTotal
	case total%proto.MiB == 0:
		notes = []string{fmt.Sprintf("WARNING: if %s is from nvidia-smi or a data sheet, this cap is too low, since torch counts less of a card;", mib(total)),
			"give --card-memory the bytes of torch.cuda.get_device_properties(0).total_memory"}
	}
	return total, notes
}

// Fraction returns the share of the card whose bytes, cut off as torch does, are at
// least the quota: the smallest such double, in digits that read back to it.
func Fraction(quota, total proto.Bytes) (string, error) {
	if total == 0 {
		return "", errors.New("the card's total is not known from any run, and a fraction is of it: give --card-memory")
	}
	x := float64(quota) / float64(total)
	for proto.Bytes(x*float64(total)) < quota {
		x = math.Nextafter(x, 2)
	}
	if x >= 1 {
		return "", errors.New("the quota is the whole card, which is no limit: leave the fraction out")
	}
	return strconv.FormatFloat(x, 'f', -1, 64), nil
}
