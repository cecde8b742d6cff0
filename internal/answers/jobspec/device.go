package jobspec

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Device describes the card that a cap's fraction is for, so that a resource claim can select it.
// Drivers word a model's name in many ways, so a claim matches only its number, and the memory
// tells variants apart.
type Device struct {
	// Model is a word of the product name, like "5090" or "A100"; empty for a card that has only a size.
	Model string
	// Usable is the total that the fraction is of; 0 where it is only a part of the card.
	Usable proto.Bytes
}

var (
	sizeInName  = lazyregexp.New(`(?i)\b\dg\.\d+gb\b|\b[\d.]+ ?gi?b\b`)
	modelInName = lazyregexp.New(`[A-Za-z]*\d[A-Za-z0-9]*`)
)

func deviceOf(card cards.Card) Device {
	d := Device{Usable: card.Usable}
	name := card.Name
	if known, ok := cards.Lookup(name); ok {
		name = known.Name
		if mostTotal(card.Usable) < known.Usable {
			d.Usable = 0
		}
	}
	d.Model = strings.ToUpper(modelInName().FindString(sizeInName().ReplaceAllString(name, " ")))
	return d
}

// mostTotal is the largest total that nvidia-smi may show for a card with this usable memory.
// The widest gap is a T4's without ECC: 16384 MiB, where 14908 are assumed.
func mostTotal(usable proto.Bytes) proto.Bytes { return usable + usable/8 }

// Selectors returns CEL expressions over the attributes that NVIDIA's DRA driver publishes.
func (d Device) Selectors() (expressions []string) {
	if d.Model != "" {
		expressions = append(expressions, fmt.Sprintf(`device.attributes['gpu.nvidia.com'].productName.matches('(?i)(^|[ _-])%s($|[ _-])')`, d.Model))
	}
	if d.Usable > 0 {
		const memory = "device.capacity['gpu.nvidia.com'].memory.compareTo(quantity('%dMi')) %s 0"
		expressions = append(expressions, fmt.Sprintf(memory, d.Usable/proto.MiB, ">="), fmt.Sprintf(memory, mostTotal(d.Usable)/proto.MiB, "<="))
	}
	return expressions
}
