package cards

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// roundAmount divides the amounts that people choose, like 24500MiB, and no total of a known card.
const roundAmount = 100 * proto.MiB

// ParseMemory reads a card's memory. A whole number of GB is the size that a card is sold
// as, and its name will do too. A total that only nvidia-smi prints, like 46068MiB, loses
// what the driver keeps. Everything else is exact. An empty text is the zero Card.
func ParseMemory(text string) (Card, error) {
	if text == "" {
		return Card{}, nil
	}
	amount, err := proto.ParseAmount(text)
	switch _, known := findModel(parseName(text)); {
	case err != nil && known:
		named, _ := Lookup(text)
		return named, nil
	case err != nil:
		return Card{}, err
	case amount.Bytes < proto.MiB:
		return Card{}, fmt.Errorf("%.40q is %d bytes, less than any card has: add a unit, like 32GB or 32060MiB", text, int64(amount.Bytes))
	case amount.Note != "" && strings.ContainsAny(text, "gG") && amount.Bytes%proto.GiB == 0:
		return ofSize(amount.Bytes), nil
	case amount.Bytes%proto.GiB != 0 && amount.Bytes%roundAmount != 0 && findSizeOfTotal(text) > 0:
		return WithTotal("", amount.Bytes), nil
	}
	return Card{Usable: amount.Quota(proto.DefaultStep)}, nil
}

// findSizeOfTotal returns the size in GB of the cards for which nvidia-smi prints this
// total, with ECC or without; 0 if the text is no such amount.
func findSizeOfTotal(text string) int {
	amount, err := proto.ParseAmount(text)
	if err != nil || !strings.ContainsAny(text, "mM") {
		return 0
	}
	for _, c := range append(leastOfEachSize(), Card{GB: 6}, Card{GB: 20}, Card{GB: 144}, Card{GB: 186}, Card{GB: 269}) {
		size := proto.Bytes(c.GB) * proto.GiB
		withECC := size / 16 * 15
		// Boards with ECC lack 20 MiB at most, and 16 GB is the first size that has it.
		if isJustBelow(amount.Bytes, size) || c.GB >= 16 && c.GB <= 48 && c.GB != 40 && amount.Bytes <= withECC && withECC-amount.Bytes <= 20*proto.MiB {
			return c.GB
		}
	}
	return 0
}

// isJustBelow reports whether an amount is too near a card's size to be torch's total on Linux.
func isJustBelow(amount, size proto.Bytes) bool {
	return amount <= size && size-amount <= size/150
}

// Resolve returns the card that a GPU name and a memory text describe together; the zero
// Card if both are empty. The memory wins, unless it only repeats the named card's size.
// If it is nvidia-smi's total of that card, it loses what the driver keeps.
func Resolve(gpu, memory string) (Card, error) {
	sized, err := ParseMemory(memory)
	if err != nil || gpu == "" {
		return sized, err
	}
	named, known := findVariant(gpu, cmp.Or(findSizeOfTotal(memory), sized.GB))
	amount, _ := proto.ParseAmount(memory) // 0 for none, and for a card's name
	switch size := proto.Bytes(named.GB) * proto.GiB; {
	case known && (memory == "" || sized == ofSize(proto.Bytes(named.GB)*proto.GiB)):
		name := parseName(gpu)
		named.anySize, named.anyECC = memory == "" && name.gb == 0, name.migSlices == 0 && !name.isVGPU
		return named, nil
	case known && findSizeOfTotal(memory) == named.GB, parseName(gpu).isVGPU && amount.Bytes > size/100*vgpuTotal && amount.Bytes <= size:
		return WithTotal(named.Name, amount.Bytes), nil
	case known && findSizeOfTotal(memory) > 0 && findSizeOfTotal(memory) < named.GB: // a part of this card, not another's total
		return Card{Name: gpu, Usable: amount.Quota(proto.DefaultStep)}, nil
	case memory != "":
		sized.Name = cmp.Or(sized.Name, gpu)
		return sized, nil
	}
	if err := refuseMachine(gpu); err != nil {
		return Card{}, err
	}
	if severalCards.MatchString(parseName(gpu).model) {
		return Card{}, fmt.Errorf("%.60q names several GPUs: name one of them, as a job has only one card's memory", gpu)
	}
	return Card{}, fmt.Errorf("the memory of GPU %.60q is not known: give --card-memory (like 16GB), or name one of %s", gpu, Names())
}

// findVariant is Lookup, but prefers a size in which the model is known to come.
func findVariant(gpu string, gb int) (Card, bool) {
	if name := parseName(gpu); gb > 0 && name.gb == 0 {
		name.gb = gb
		if variant, ok := findModel(name); ok {
			return variant, true
		}
	}
	return Lookup(gpu)
}

// Warning is set for an exact amount that looks like the size on a card's box, or like
// nvidia-smi's total: both are more than a process can use.
func (c Card) Warning() string {
	size := c.Usable.RoundUp(proto.GiB)
	for _, known := range Common() {
		if c.Source == "" && size == proto.Bytes(known.GB)*proto.GiB && c.Usable%proto.MiB == 0 && isJustBelow(c.Usable, size) {
			return fmt.Sprintf("%s is taken as exact, but a card sold as %d GB has less: for such a card write %dGB", c.Usable, known.GB, known.GB)
		}
	}
	return ""
}

// giveFreeMemory asks for less than a job can have, by one CUDA context. The total can be more than it can have.
const giveFreeMemory = "for a closer one, give --card-memory what torch.cuda.mem_get_info() calls free on the idle GPU"

// WarnOfMemory returns what a user should know of the card that Resolve returns: that the
// memory is probably more than it has, such as the sum of several cards, that nvidia-smi's
// total was lowered, or that the amount is an estimate.
func WarnOfMemory(gpu, memory string) string {
	given, _ := Resolve(gpu, memory) // the caller reports the error
	amount, _ := proto.ParseAmount(memory)
	named, known := findVariant(gpu, cmp.Or(findSizeOfTotal(memory), int(given.Usable.RoundUp(proto.GiB)/proto.GiB)))
	most := named.Usable + named.Usable/66 // torch's total varies by less between machines
	if oftenWithECC.MatchString(parseName(named.Name).model) {
		most += proto.Bytes(named.GB) * proto.GiB / 16
	}
	if parseName(gpu).isVGPU {
		most = proto.Bytes(named.GB) * proto.GiB / 100 * vgpuFree
	}
	size := findSizeOfTotal(memory)
	ownSize := (size > 0 || given.Warning() != "") && given.Usable <= proto.Bytes(named.GB)*proto.GiB
	switch {
	case given.Source == fromVGPUTotal:
		return fmt.Sprintf("%s is the vGPU's total, of which it keeps a tenth or more for itself, so this counts on %s; %s", amount.Bytes, given.Usable, giveFreeMemory)
	case known && !ownSize && given.Usable > most:
		return fmt.Sprintf("--card-memory is more than one %s is known to have, so the job may run out of memory: leave it out, or give what is free on one card", named)
	case size > 0 && given.Source != "":
		return fmt.Sprintf("%s is the total that nvidia-smi shows; the driver keeps a part, so this counts on %s (a vGPU keeps more: give --gpu its profile, like A10-24Q)", amount.Bytes, given.Usable)
	case known && size > 0 && size < named.GB:
		return ""
	case size > 0 && given.Warning() == "":
		return fmt.Sprintf("%s is taken as exact; if it is nvidia-smi's total, the card has less: name it with --gpu", given.Usable)
	case memory == "" && given.isEstimate():
		return fmt.Sprintf("the %d MiB usable on %s are a cautious estimate; %s", given.Usable/proto.MiB, given.Name, giveFreeMemory)
	}
	return given.Warning()
}
