package cards

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

var (
	// decoration is what a name may have or lack without being another card.
	decoration = regexp.MustCompile(`nvidia|geforce|tesla|[rg]tx|generation|blackwell|(server|workstation).edition|sxm\d?|pcie|hbm\de?|[\s_-]`)
	sizeInName = regexp.MustCompile(`[\s_-](\d{1,3}) ?gb?\b`)
)

// splitName returns a name's model, and the size that it states or 0.
func splitName(name string) (model string, gb int) {
	name = strings.ToLower(name)
	if m := sizeInName.FindStringSubmatch(name); m != nil {
		gb, _ = strconv.Atoi(m[1]) // three digits at most
	}
	return decoration.ReplaceAllString(sizeInName.ReplaceAllString(name, ""), ""), gb
}

// Lookup finds a card by its short name or by the name that the driver reports. A card
// that is listed with its size, like "A100 80GB", is found only with that size. Laptop and
// MIG variants have other amounts of memory and are not found.
func Lookup(name string) (Card, bool) {
	model, gb := splitName(name)
	var other Card
	for _, c := range All() {
		if known, stated := splitName(c.Name); known != model || gb == 0 && stated > 0 {
			continue
		}
		if gb == 0 || gb == c.GB {
			return c, true
		}
		other = ofSize(proto.Bytes(gb) * proto.GiB)
		other.Name = strings.TrimSpace(name)
	}
	return other, other.Usable > 0
}

// ofSize returns the least that a card sold with this size offers. For a size that is not
// in the table, that is the lowest share of any card in it: the T4's 91 %.
func ofSize(size proto.Bytes) Card {
	out := Card{Name: fmt.Sprintf("%.4g GB card", float64(size)/float64(proto.GiB)), GB: int(size / proto.GiB),
		Usable: (size / 100 * 91).RoundDown(proto.DefaultStep), Source: "estimate: 91 % of the size"}
	for _, c := range leastOfEachSize() {
		if proto.Bytes(c.GB)*proto.GiB == size {
			out.Usable, out.Source = c.Usable, c.Name+": "+c.Source
		}
	}
	return out
}

// ParseMemory reads a card's memory. A whole number of GB is the size that a card is sold
// as, and its name will do too; everything else is exact. An empty text is the zero Card.
func ParseMemory(text string) (Card, error) {
	if text == "" {
		return Card{}, nil
	}
	amount, err := proto.ParseAmount(text)
	switch named, known := Lookup(text); {
	case err != nil && known:
		return named, nil
	case err != nil:
		return Card{}, err
	case amount.Bytes < proto.MiB:
		return Card{}, fmt.Errorf("%.40q is %d bytes, less than any card has: add a unit, like 32GB or 32060MiB", text, int64(amount.Bytes))
	case amount.Note != "" && strings.ContainsAny(text, "gG") && amount.Bytes%proto.GiB == 0:
		return ofSize(amount.Bytes), nil
	}
	return Card{Usable: amount.Quota(proto.DefaultStep)}, nil
}

// Resolve returns the card that a GPU name and a memory text describe together; the zero
// Card if both are empty. The memory wins, unless it only repeats the named card's size.
func Resolve(gpu, memory string) (Card, error) {
	sized, err := ParseMemory(memory)
	if err != nil || gpu == "" {
		return sized, err
	}
	named, known := Lookup(gpu)
	if variant, _ := Lookup(fmt.Sprintf("%s %dGB", gpu, sized.GB)); sized.GB > 0 && slices.Contains(All(), variant) {
		named, known = variant, true
	}
	switch {
	case known && (memory == "" || sized == ofSize(proto.Bytes(named.GB)*proto.GiB)):
		return named, nil
	case memory != "":
		sized.Name = cmp.Or(sized.Name, gpu)
		return sized, nil
	}
	return Card{}, fmt.Errorf("the memory of GPU %.60q is not known: give --card-memory (like 16GB), or name one of %s", gpu, Names())
}

// Names lists the known cards for a message.
func Names() string {
	var names []string
	for _, c := range All() {
		names = append(names, c.Name)
	}
	return strings.Join(names, ", ")
}

// Warning is set for an exact amount that looks like the size on a card's box, or like
// nvidia-smi's total: both are more than a process can use.
func (c Card) Warning() string {
	size := c.Usable.RoundUp(proto.GiB)
	for _, known := range Common() {
		if c.Source == "" && size == proto.Bytes(known.GB)*proto.GiB && c.Usable%proto.MiB == 0 && size-c.Usable <= size/150 {
			return fmt.Sprintf("%s is taken as exact, but a card sold as %d GB has less: for such a card write %dGB", c.Usable, known.GB, known.GB)
		}
	}
	return ""
}

// WarnOfMemory returns a warning if the memory given to Resolve is probably more than the
// card has, such as nvidia-smi's total or the sum of several cards.
func WarnOfMemory(gpu, memory string) string {
	given, _ := Resolve(gpu, memory) // the caller reports the error
	named, known := Lookup(gpu)
	if larger, _ := Lookup(fmt.Sprintf("%s %dGB", gpu, given.Usable.RoundUp(proto.GiB)/proto.GiB)); slices.Contains(All(), larger) {
		named = larger
	}
	ownSize := given.Warning() != "" && given.Usable <= proto.Bytes(named.GB)*proto.GiB // which Warning explains better
	if known && !ownSize && given.Usable > named.Usable+named.Usable/66 {               // torch's total varies by less between machines
		return fmt.Sprintf("--card-memory is more than one %s is known to have, so the job may run out of memory: leave it out, or give what is free on one card", named)
	}
	return given.Warning()
}
