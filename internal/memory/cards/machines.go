package cards

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// The machine types of the clouds, in lower case. The group is what tells the card.
var (
	awsMachine    = lazyregexp.New(`^(?:ml\.)?([a-z]+\d[a-z0-9-]*)\.(?:\d*x?large|medium|metal\S*)$`)
	googleMachine = lazyregexp.New(`^([a-z]\d[a-z]?-(?:standard|highmem|highcpu|[a-z]+gpu))-\d+g?(?:-[a-z]+)?$`)
	azureMachine  = lazyregexp.New(`^(?:standard[_ ])?n([cdv])\d+([a-z]*(?:[_ ]\w+)*)$`)
)

// OfMachineFamily returns the card in a family of machines of AWS or Google Cloud, like g6 or a2-highgpu. It returns
// "" for a family that is not known, or that has only a part of a card.
func OfMachineFamily(family string) string {
	return map[string]string{
		"g4dn": "T4", "g5": "A10G", "g6": "L4", "gr6": "L4", "g6e": "L40S", "p3": "V100", "p3dn": "V100 32GB",
		"p4d": "A100", "p4de": "A100 80GB", "p5": "H100 SXM", "p5e": "H200", "p5en": "H200", "p6-b200": "B200",
		"g2": "L4", "g2-standard": "L4", "a2-highgpu": "A100", "a2-megagpu": "A100", "a2-ultragpu": "A100 80GB",
		"a3-highgpu": "H100 SXM", "a3-megagpu": "H100 SXM", "a3-ultragpu": "H200", "a4-highgpu": "B200",
	}[family]
}

// ofAzureSize returns the card of a size without its number of cores, like "cas_t4_v3" for Standard_NC4as_T4_v3. The
// sizes with an A10 are left out, since they are vGPUs.
func ofAzureSize(size string) string {
	return map[string]string{
		"cas_t4_v3": "T4", "cs_v3": "V100", "cads_a100_v4": "A100 80GB", "dasr_v4": "A100",
		"damsr_a100_v4": "A100 80GB", "cads_h100_v5": "H100 NVL", "disr_h100_v5": "H100 SXM", "disr_h200_v5": "H200",
	}[size]
}

// readMachine returns the card of a cloud's machine type, or "" if that is not known. isMachine says whether the text
// has the form of one.
func readMachine(text string) (card string, isMachine bool) {
	text = strings.ToLower(strings.TrimSpace(text))
	for _, form := range []lazyregexp.Regexp{awsMachine, googleMachine} {
		if match := form().FindStringSubmatch(text); match != nil {
			return OfMachineFamily(match[1]), true
		}
	}
	if match := azureMachine().FindStringSubmatch(text); match != nil {
		return ofAzureSize(match[1] + strings.ReplaceAll(match[2], " ", "_")), true
	}
	return "", false
}

// refuseMachine returns the error for a machine type whose card is not known, and nil for any other text.
func refuseMachine(text string) error {
	if card, isMachine := readMachine(text); !isMachine || card != "" {
		return nil
	}
	return fmt.Errorf("%.60q is a machine type whose GPU is not known, or is only a part of a card: "+
		"give the name that nvidia-smi -L prints there, or --card-memory (like 16GB)", text)
}
