package quota

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// Variables are the environment that the answer holds under: the question's own,
// and what sets the quota. notes are comments on them.
func (f *FormFlags) Variables(r api.Recommendation) (vars map[string]string, notes []string, err error) {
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
	card, notes := f.torchTotal(r)
	share, err := card.fraction(r.Quota)
	if err != nil {
		return nil, nil, err
	}
	if quota.BeforeTorch210(r.Torch) {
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

// torchTotal is the flags with the total that a fraction is of. People know nvidia-smi's,
// which is larger than torch's and gives a cap that is too low. Of the measured card the
// right one is known; of another, whole MiB tell that it is not from torch.
func (f FormFlags) torchTotal(r api.Recommendation) (card FormFlags, notes []string) {
	switch more := f.Total - r.CardTotal; {
	case f.Total == 0 || more == 0:
	case r.CardTotal > 0 && r.BorrowedFor == "" && more > 0 && more <= quota.MostDriverReserve:
		notes = []string{fmt.Sprintf("the fraction is of the %s that torch counts of this card, not of the given %s", cli.MiB(r.CardTotal), cli.MiB(f.Total))}
		f.Total = r.CardTotal
	case f.Total%proto.MiB == 0:
		notes = []string{fmt.Sprintf("WARNING: if %s is from nvidia-smi or a data sheet, this cap is too low, since torch counts less of a card;", cli.MiB(f.Total)),
			"give --card-memory the bytes of torch.cuda.get_device_properties(0).total_memory"}
	}
	return f, notes
}

// share is what the run takes of the card: what a scheduler that counts memory
// must count.
func share(r api.Recommendation) (proto.Bytes, error) {
	if r.Card > 0 {
		return r.Card, nil
	}
	if r.QuotaKind != proto.QuotaAllocator { // an older coordinator names no card_bytes
		return r.Quota, nil
	}
	if r.Outside == 0 {
		return 0, errors.New("no recording says what a process holds outside the allocator, so its share of the card is not known: record one, or leave shards out")
	}
	return r.Quota + r.Outside + 16*proto.MiB, nil
}

// slurm are the lines of a batch script.
func (f *FormFlags) slurm(s *sheet, r api.Recommendation) error {
	switch {
	case f.shards > 0:
		bytes, err := share(r)
		if err != nil {
			return err
		}
		if f.Total == 0 {
			return errors.New("the card's total is not known from any run: give --card-memory")
		}
		s.Head = append(s.Head, fmt.Sprintf("%s of the card's %s, context and modules included; Slurm counts shards and limits nothing", cli.MiB(bytes), cli.MiB(f.Total)))
		s.Gres = []string{fmt.Sprintf("#SBATCH --gres=shard:%d", upTo(bytes, f.Total, f.shards))}
	case r.QuotaKind == proto.QuotaProcess:
		if f.Total == 0 {
			return errors.New("the card's total is not known from any run: give --card-memory")
		}
		s.Head = append(s.Head, "of 100 that gres.conf gives a GPU; Slurm turns it into a share of threads, not of memory")
		s.Gres = []string{fmt.Sprintf("#SBATCH --gres=mps:%d", upTo(r.Quota, f.Total, 100))}
	default:
		s.Gres = []string{"#SBATCH --gres=gpu:1"}
	}
	if r.QuotaKind == proto.QuotaDevice {
		s.Limits = []string{"nothing in Slurm limits memory on the card (--mem-per-gpu is host memory): a device quota needs a slice or card of its own"}
		s.set(r.Env)
		return nil
	}
	vars, notes, err := f.Variables(r)
	if err != nil {
		return err
	}
	s.Limits = append([]string{"--mem-per-gpu is host memory and limits nothing on the card; this does:"}, notes...)
	s.set(vars)
	return nil
}
