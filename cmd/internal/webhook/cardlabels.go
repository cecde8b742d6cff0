package webhook

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

const (
	// productLabel is set by NVIDIA's GPU feature discovery, to the name that the driver reports.
	productLabel = "nvidia.com/gpu.product"
	gkeLabel     = "cloud.google.com/gke-accelerator"
	// gkeSliceLabel holds a MIG profile, like 1g.5gb. The node has gkeLabel too, for the whole card.
	gkeSliceLabel = "cloud.google.com/gke-gpu-partition-size"
	azureLabel    = "karpenter.azure.com/sku-gpu-name"
)

var (
	machineLabel = lazyregexp.New(
		`(instance|sku)-(type|family|category|generation|name)$|machine-family$|compute-class$`)
	// modelLabel matches those of EKS, AKS, Karpenter and others, and most that clusters make up.
	modelLabel = lazyregexp.New(`(?i)accelerator|gpu`)
	// propertyLabel says something about the GPU that sets some models apart, but does not name one.
	propertyLabel = lazyregexp.New(`(?i)(gpu.*(memory|vram|family|compute|machine)|mig\.config)[^/]*$`)
	// neutralLabel is about a GPU, but says nothing of its model.
	neutralLabel = lazyregexp.New(`(?i)(driver|count|present|replicas|deploy|sharing|shared|manufacturer)[^/]*$`)
	// anyGPU matches the values that only say that a node has a GPU, or that number such nodes.
	anyGPU = lazyregexp.New(`(?i)^(true|false|yes|no|on|off|enabled|nvidia|cuda|gpus?|\d{1,2}|[-_.])*$`)
	// cardInWord finds a card's name at the end of a word, as in gpua10 or nc24adsa100.
	cardInWord = lazyregexp.New(`[a-z]\d+[a-z]?$`)
	// modelWord is like a100, rtx4090 or 2080ti, but not like the 01 in gpu-01.
	modelWord = lazyregexp.New(`^(?:[a-z]+\d+[a-z]*|\d{4}(?:ti)?)$`)
	// partialMachine matches the machine types of AWS and Azure that have a part of a card.
	partialMachine = lazyregexp.New(`(?i)^gr?6f\b|^standard_nv(6|12|18)ads_a10`)
	// azureSize is like Standard_NC4as_T4_v3.
	azureSize = lazyregexp.New(`(?i)^standard_n[^_]*_([a-z]\d+)_v\d+$`)
)

// cardsOfMachine returns the cards in a machine type of AWS, Google Cloud or Azure; nil if it is not known.
func cardsOfMachine(machine string) []string {
	if size := azureSize().FindStringSubmatch(machine); size != nil && !strings.EqualFold(size[1], "A10") {
		return cardsOfName(size[1]) // most sizes with an A10 have only a part of it
	}
	family, _, _ := strings.Cut(machine, ".")
	if at := strings.LastIndexByte(family, '-'); cards.OfMachineFamily(family) == "" && at > 0 {
		family = family[:at]
	}
	if cards.OfMachineFamily(family) == "" {
		return nil
	}
	return []string{cards.OfMachineFamily(family)}
}

// cardsOfName returns the cards that a short name may stand for; nil if it is not known.
func cardsOfName(name string) []string {
	switch strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(name), "nvidia-"), "tesla-") {
	case "a100":
		return []string{"A100", "A100 80GB"}
	case "h100":
		return []string{"H100", "H100 NVL"}
	case "v100":
		return []string{"V100", "V100 32GB"}
	}
	if _, known := cards.Lookup(name); !known {
		return nil
	}
	return []string{name}
}

// readLabel returns the cards of a node with this label. isAboutCard is true, even where no cards are returned, if the
// label seems to choose between models.
func readLabel(key, value string) (models []string, isAboutCard bool) {
	switch {
	case key == productLabel || key == gkeSliceLabel:
		return []string{value}, true // the fleet may know a card that the built-in list lacks
	case key == gkeLabel:
		return []string{strings.NewReplacer("-mega-", "-", "-vws", "").Replace(value)}, true
	case machineLabel().MatchString(key):
		return cardsOfMachine(value), true
	case propertyLabel().MatchString(key):
		return nil, true
	case neutralLabel().MatchString(key):
		return nil, false
	case modelLabel().MatchString(key):
		return cardsOfName(value), !anyGPU().MatchString(value) || mentionsCard(key)
	}
	return nil, mentionsCard(key) || mentionsCard(value)
}

// splitsCard reports whether a node with this label may offer parts of its cards as GPUs.
func splitsCard(key, value string) bool {
	switch {
	case key == azureLabel: // it is taken from the machine's size, and most sizes with an A10 have only a part of it
		return strings.EqualFold(value, "A10")
	case strings.HasSuffix(key, "/mig.config"):
		return value != "all-disabled"
	case strings.HasSuffix(key, "/mig.strategy"):
		return value == "single"
	case strings.HasSuffix(key, "/vgpu.present"):
		return value == "true"
	}
	return machineLabel().MatchString(key) && partialMachine().MatchString(value)
}

// mentionsCard reports whether the name of a node or pool has a card's or a GPU machine's in it, as a100-pool and
// g5-2xlarge do.
func mentionsCard(name string) bool {
	return slices.ContainsFunc(wordsOf(name), func(word string) bool {
		isCard := modelWord().MatchString(word) && cardsOfName(word) != nil
		end := cardInWord().FindString(word)
		endsInCard := len(end) > len("t4") && cardsOfName(end) != nil // shorter ones end names like host4
		return isCard || endsInCard || cardsOfMachine(word) != nil
	})
}

func wordsOf(value string) []string {
	return strings.FieldsFunc(strings.ToLower(value), func(r rune) bool { return strings.ContainsRune("-_./", r) })
}
