package gpu

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/probe"
)

// errMIG is returned for a MIG device, and for a card that is split into such devices.
var errMIG = errors.New("MIG devices are not supported: choose a whole card that has MIG turned off")

// choose opens the card that the user names, or else the first in CUDA_VISIBLE_DEVICES, which NVML itself ignores.
func (c *Card) choose(which string) error {
	visible, restricted := os.LookupEnv("CUDA_VISIBLE_DEVICES")
	if which != "" || !restricted {
		return c.find(which)
	}
	first, _, _ := strings.Cut(visible, ",")
	if err := c.findVisible(strings.TrimSpace(first)); err != nil {
		return fmt.Errorf("CUDA_VISIBLE_DEVICES=%q: %w; change the variable, or name a card with agent --card",
			visible, err)
	}
	return nil
}

// list returns the names of the cards that CUDA_VISIBLE_DEVICES allows, or else the indexes of all. As in CUDA, the
// variable ends at its first entry that names no card. That is an error unless the entry is empty or -1.
func (c *Card) list() (names []string, err error) {
	visible, restricted := os.LookupEnv("CUDA_VISIBLE_DEVICES")
	if !restricted {
		count, err := c.countCards()
		for index := range count {
			names = append(names, fmt.Sprint(index))
		}
		return names, err
	}
	var taken []uintptr
	for entry := range strings.SplitSeq(visible, ",") {
		entry = strings.TrimSpace(entry)
		if len(names) > 0 && hidesCards(entry) {
			break
		}
		if err := c.findVisible(entry); err != nil {
			return names, fmt.Errorf("CUDA_VISIBLE_DEVICES=%q: %w; change the variable", visible, err)
		}
		if !slices.Contains(taken, c.handle) {
			taken = append(taken, c.handle)
			names = append(names, entry)
		}
	}
	return names, nil
}

func hidesCards(entry string) bool { return entry == "" || entry == "-1" }

// countCards fails if there is none.
func (c *Card) countCards() (count uint32, err error) {
	if s := c.lib.count(&count); s != statusOK {
		return 0, fmt.Errorf("count the cards: %s", s.explain())
	}
	if count == 0 {
		return 0, errors.New("the NVIDIA driver is here but shows no card: check nvidia-smi -L")
	}
	return count, nil
}

// findVisible opens the card that an entry of CUDA_VISIBLE_DEVICES names.
func (c *Card) findVisible(entry string) error {
	if hidesCards(entry) {
		return errors.New("it hides all cards")
	}
	if err := c.find(entry); err != nil || strings.HasPrefix(entry, "GPU-") {
		return err
	}
	// NVML also counts the cards that are lost or forbidden, and CUDA only those that it can use.
	cards := c.readAll()
	own, _ := c.Identify() // the caller reports a card that does not answer itself
	if index, _ := strconv.Atoi(entry); slices.Contains(cards[:min(index, len(cards))], own) {
		return errors.New("an earlier card does not answer, so CUDA and nvidia-smi may number the cards differently")
	}
	// NVML counts in the order of the bus. CUDA puts the fastest card first, which is the same only among equals.
	mixed := slices.ContainsFunc(cards, func(other probe.Identity) bool { return other.GPU != cards[0].GPU })
	if mixed && os.Getenv("CUDA_DEVICE_ORDER") != "PCI_BUS_ID" {
		return errors.New("CUDA and nvidia-smi may number different models differently, unless CUDA_DEVICE_ORDER=PCI_BUS_ID is set")
	}
	return nil
}

// find opens a card by NVML's index, by its UUID or by the beginning of that. An empty name is the first card.
func (c *Card) find(which string) error {
	switch {
	case strings.HasPrefix(which, "MIG-"):
		return errMIG
	case strings.HasPrefix(which, "GPU-"):
		return c.findByUUID(which)
	}
	count, err := c.countCards()
	if err != nil {
		return err
	}
	index, err := strconv.ParseUint(which, 10, 32)
	if err != nil && which != "" {
		return fmt.Errorf("card %q is neither an index nor a UUID that begins with GPU-", which)
	}
	if index >= uint64(count) {
		return fmt.Errorf("card %d does not exist: this machine has %d, counted from 0", index, count)
	}
	if s := c.lib.byIndex(uint32(index), &c.handle); s != statusOK {
		return fmt.Errorf("open card %d: %s", index, s.explain())
	}
	return nil
}

func (c *Card) findByUUID(prefix string) error {
	s := c.lib.byUUID(prefix, &c.handle)
	if s != statusOK {
		matches := slices.DeleteFunc(c.readAll(), func(id probe.Identity) bool { return !strings.HasPrefix(id.UUID, prefix) })
		if len(matches) > 1 {
			return fmt.Errorf("the UUIDs of %d cards begin with %s: give more of it", len(matches), prefix)
		}
		if len(matches) == 1 {
			s = c.lib.byUUID(matches[0].UUID, &c.handle)
		}
	}
	if s != statusOK {
		return fmt.Errorf("card %s: %s; nvidia-smi -L lists the cards of this machine", prefix, s.explain())
	}
	return nil
}

// readAll identifies the cards of this machine, without those that do not answer.
func (c *Card) readAll() (cards []probe.Identity) {
	var count uint32
	c.lib.count(&count)
	for index := range count {
		other := Card{lib: c.lib}
		if c.lib.byIndex(index, &other.handle) != statusOK {
			continue
		}
		if id, _ := other.Identify(); id.UUID != "" { // only its memory may be unreadable
			cards = append(cards, id)
		}
	}
	return cards
}

// isSplit reports whether the card is in MIG mode. CUDA would then pick one of its parts, which may be anybody's.
func (c *Card) isSplit() bool {
	var current, pending uint32
	return c.lib.migMode != nil && c.lib.migMode(c.handle, &current, &pending) == statusOK && current == 1
}
