package cards

import (
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// cardsByModel holds every known card. The usual or smallest size of a model comes first.
var cardsByModel = sync.OnceValue(func() map[string][]Card {
	byModel := map[string][]Card{}
	for _, c := range append(All(), listEstimated()...) {
		name := parseName(c.Name)
		sizes := byModel[name.model]
		if len(sizes) > 0 && parseName(sizes[0].Name).gb > c.GB {
			byModel[name.model] = append([]Card{c}, sizes...)
		} else {
			byModel[name.model] = append(sizes, c)
		}
	}
	return byModel
})

// findModel returns the known card of a name's model and size.
func findModel(name gpuName) (Card, bool) {
	for _, c := range cardsByModel()[name.model] {
		if name.gb == 0 || name.gb == c.GB {
			return c, true
		}
	}
	return Card{}, false
}

// Lookup finds a card by its short name or by the name that the driver reports. A model
// that comes in several sizes is the smallest, unless the name says otherwise. Any other
// name that states a size, as those of MIG instances do, gets a safe estimate.
func Lookup(text string) (Card, bool) {
	name := parseName(text)
	var card Card
	switch known, ok := findModel(name); {
	case name.isPartition():
		card = estimatePartition(name)
	case ok:
		return known, true
	case name.gb > 0 && name.model != "" && !severalCards.MatchString(name.model):
		card = ofSize(proto.Bytes(name.gb) * proto.GiB)
	default:
		return Card{}, false
	}
	card.Name = strings.TrimSpace(text)
	return card, true
}

// Names lists the known cards for a message, and says how to name a part of one.
func Names() string {
	names := lists.Map(All(), func(c Card) string { return c.Name })
	return strings.Join(names, ", ") + ", or a MIG slice like 1g.10gb, or a vGPU like A10-24Q, " +
		"or a cloud's machine type with whole cards, like g6.xlarge"
}
