package measure

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// usualCard is a size in which cards are sold, with one that people know.
type usualCard struct {
	size  string
	known string
	// total is the least that PyTorch has reported for a card of this size, in GiB:
	// cards with error correction have less than others.
	total float64
}

// usualCards are those that a need is compared with, smallest first. The totals are
// from out-of-memory messages that people have published.
func usualCards() []usualCard {
	return []usualCard{
		{"8 GB", "RTX 4060", 7.60}, {"12 GB", "RTX 3060", 11.75}, {"16 GB", "T4", 14.56}, {"24 GB", "L4", 22.03}, {"32 GB", "RTX 5090", 31.37},
		{"40 GB", "A100", 39.49}, {"48 GB", "L40S", 44.43}, {"80 GB", "H100", 79.19}, {"141 GB", "H200", 139.80},
	}
}

// fits says which usual cards hold so much.
func fits(card proto.Bytes) string {
	var small []string
	for i, c := range usualCards() {
		if proto.Bytes(c.total*float64(proto.GiB)) < card {
			small = append(small, c.size)
			continue
		}
		text := fmt.Sprintf("cards of %s (%s) and more", c.size, c.known)
		if i > 0 {
			text += ", not of " + strings.Join(small, ", ")
		}
		return text
	}
	return "none of the usual cards"
}
