// Package cards is the one table of NVIDIA cards and the memory that a process can use
// on each. That is less than the size on the box, and less than nvidia-smi's total: the
// driver keeps some, and error correction more. It reads no hardware.
//
// Start reading at All, then Lookup and Resolve.
package cards

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Card is a GPU model, any card of one size, or an exact amount of memory.
type Card struct {
	// Name is like "RTX 5090" or "32 GB card"; empty for an exact amount.
	Name string
	// GB is the size that it is sold as.
	GB int
	// Usable is the lowest total that torch has been seen to report.
	Usable proto.Bytes
	// Source says where Usable comes from; empty if the user gave it.
	Source string
	// anySize and anyECC say that the user named the card without its size or ECC setting.
	anySize, anyECC bool
}

// String names the card with its usable memory.
func (c Card) String() string {
	if c.Name == "" {
		return fmt.Sprintf("a card with %d MiB usable", c.Usable/proto.MiB)
	}
	return fmt.Sprintf("%s (%d MiB usable)", c.Name, c.Usable/proto.MiB)
}

const (
	logs       = "public out-of-memory messages; the card is inferred from the size"
	properties = "public prints of torch.cuda.get_device_properties"
	banners    = "public logs that print the card's name and its total, as torch or CUDA reports it"
	reports    = "public reports of users, which do not say how they measured it"
	eccAt24    = "with ECC on, public prints of nvidia-smi show 23028 MiB, as for the A10G"
	eccAt48    = "with ECC on, public prints of nvidia-smi show 46068 MiB, as for the A40"
)

// All returns the cards whose totals were seen, by size. The first of each size has the
// least usable memory. Totals vary between machines, so each is the lowest that was found.
func All() []Card {
	card := func(name string, gb int, gib float64, source string) Card {
		return Card{Name: name, GB: gb, Usable: proto.Bytes(gib * float64(proto.GiB)).RoundDown(proto.DefaultStep), Source: source}
	}
	return []Card{
		card("RTX 3070", 8, 7.52, logs),
		card("RTX 4060", 8, 7.60, logs),
		card("RTX 3080", 10, 9.64, reports),
		card("RTX 2080 Ti", 11, 10.57, banners),
		card("GTX 1080 Ti", 11, 10.90, banners),
		card("RTX 5070", 12, 11.49, banners),
		card("RTX 4070", 12, 11.56, reports),
		card("RTX 4070 SUPER", 12, 11.58, reports),
		card("RTX 4070 Ti", 12, 11.60, reports),
		card("RTX 3060", 12, 11.61, logs),
		card("RTX 3080 Ti", 12, 11.63, banners),
		card("T4", 16, 14.56, logs),
		card("RTX 5070 Ti", 16, 15.43, banners),
		card("RTX 5060 Ti 16GB", 16, 15.45, banners),
		card("RTX 5080", 16, 15.46, banners),
		card("RTX 4080", 16, 15.56, logs),
		card("RTX 4080 SUPER", 16, 15.56, banners),
		card("RTX 4070 Ti SUPER", 16, 15.56, reports),
		card("RTX 4060 Ti 16GB", 16, 15.57, banners),
		card("V100", 16, 15.75, properties),
		card("L4", 24, 21.95, logs),
		card("A10G", 24, 21.95, logs),
		card("A10", 24, 21.95, "zai-org/CogVLM#236 (21.99 GiB), lowered to the A10G's total"),
		card("RTX A5000", 24, 21.95, eccAt24),
		card("RTX 3090", 24, 23.48, logs),
		card("RTX 3090 Ti", 24, 23.48, "with ECC off, taken to be the RTX 3090's total"),
		card("RTX 4090", 24, 23.49, "with ECC off, "+banners),
		card("RTX 5090", 32, 31.31, "Wan-Video/Wan2.1#465, Comfy-Org/ComfyUI#11186, "+logs),
		card("RTX 5090 D", 32, 31.31, "nvidia-smi shows the RTX 5090's total, 32607 MiB, in a public log"),
		card("A100", 40, 39.38, properties),
		card("L40S", 48, 44.32, logs),
		card("A40", 48, 44.32, logs),
		card("RTX A6000", 48, 44.32, eccAt48),
		card("RTX 6000 Ada", 48, 44.32, eccAt48),
		card("H100", 80, 79.10, logs),
		card("A100 80GB", 80, 79.10, logs),
		card("H100 NVL", 94, 93.00, "ali-vilab/VACE#56"),
		card("RTX PRO 6000", 96, 94.97, properties),
		card("H200", 141, 139.72, logs),
		card("B200", 180, 178.34, logs),
	}
}

// MostUsable returns the highest total that torch has been seen to report for a card's model. It depends on the driver.
// For a card whose memory was given, and one with a single reading, that is Usable.
func (c Card) MostUsable() proto.Bytes {
	gib := map[string]float64{
		"RTX 3070":  7.78,  // akshitac8/OW-DETR#46
		"RTX 4060":  7.75,  // ESRSchao/EdgeRegNet#2, and the data of Stone-ResearchLife/xMem
		"RTX 3060":  11.76, // the same data
		"A100":      39.50, // TianheWu/CoSeR#10
		"A100 80GB": 79.25, // HiDream-ai/VAREdit#6
	}
	if model, _ := Lookup(c.Name); model.Usable == c.Usable {
		return max(c.Usable, proto.Bytes(gib[model.Name]*float64(proto.GiB)).RoundDown(proto.DefaultStep))
	}
	return c.Usable
}

// Common returns the card with the least usable memory of each usual size, smallest first.
func Common() []Card {
	return slices.DeleteFunc(leastOfEachSize(), func(c Card) bool { return slices.Contains([]int{10, 11, 94, 180}, c.GB) })
}

func leastOfEachSize() []Card {
	return slices.CompactFunc(All(), func(a, b Card) bool { return a.GB == b.GB })
}
