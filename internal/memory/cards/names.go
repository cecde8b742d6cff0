package cards

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// decoration is what a name may have or lack without being another card.
	decoration = regexp.MustCompile(`nvidia|geforce|tesla|grid|[rg]tx|generation|blackwell|(server|workstation).edition|` +
		`(with )?max-q( design)?|sff|gpu|sxm\d?|pcie|hbm\de?|[\s_()-]`)
	formFactor = regexp.MustCompile(`sxm|pcie|hbm|max-q|sff|server|workstation`)
	laptop     = regexp.MustCompile(`mobile|notebook`)
	sizeInName = regexp.MustCompile(`[\s_(-](\d{1,3}) ?(?:gb|gib|g)\b`)
	// migProfile is like "3g.40gb", alone or at the end of a name; "1c.3g.40gb" shares that memory.
	migProfile = regexp.MustCompile(`(?:mig[\s_-]*)?(?:\dc\.)?\b(\d)g\.(\d{1,3})gb\S*`)
	// vgpuProfile ends the name of a virtual machine's share of a card, like "A40-24Q".
	vgpuProfile = regexp.MustCompile(`-(\d{1,3})[qcab]$`)
	// severalCards is a count before or after a model, like "2x 4090".
	severalCards = regexp.MustCompile(`^\d+[x×*]|\d[x×*]\d+$`)
)

// gpuName is a GPU's name taken apart.
type gpuName struct {
	// model is in lower case, without decoration and spaces.
	model string
	// gb is the size that the name states, or 0.
	gb int
	// migSlices is the first number of a MIG profile, or 0.
	migSlices int
	isVGPU    bool
}

func (n gpuName) isPartition() bool { return n.gb > 0 && (n.migSlices > 0 || n.isVGPU) }

func parseName(text string) (n gpuName) {
	if card, isMachine := readMachine(text); isMachine {
		text = card // without one there is no model, and the 8g of a3-edgegpu-8g is not taken for a size
	}
	text = laptop.ReplaceAllString(strings.ToLower(strings.TrimSpace(text)), "laptop")
	text = strings.TrimSuffix(text, "-shared") // as NVIDIA's device plugin labels a card that it shares out
	text = strings.ReplaceAll(text, "_", " ")  // as in Slurm's "a100_3g.40gb"
	if m := migProfile.FindStringSubmatch(text); m != nil {
		n.migSlices, _ = strconv.Atoi(m[1])
	}
	n.isVGPU = vgpuProfile.MatchString(text)
	for _, size := range []*regexp.Regexp{migProfile, vgpuProfile, sizeInName} {
		if m := size.FindStringSubmatch(text); m != nil && n.gb == 0 {
			n.gb, _ = strconv.Atoi(m[len(m)-1]) // three digits at most
		}
		text = size.ReplaceAllString(text, "")
	}
	n.model = decoration.ReplaceAllString(text, "")
	if n.model == "gh200" && slices.Contains([]int{120, 240, 480}, n.gb) && n.migSlices == 0 {
		n.gb = 96 // these names state the memory of the Grace processor
	}
	return n
}

// SameGPU reports whether a name that a user typed, like "RTX 5090", means the GPU that a
// driver reports, like "NVIDIA GeForce RTX 5090". As with Lookup, "A100" is the card with
// 40 GB. A form factor must match if it was typed: "H100 PCIe" is no "H100 80GB HBM3".
func SameGPU(typed, reported string) bool {
	if strings.EqualFold(typed, reported) {
		return true
	}
	want, have := parseName(typed), parseName(reported)
	if want.model == "" || want.model != have.model || want.migSlices != have.migSlices || want.isVGPU != have.isVGPU {
		return false
	}
	if HasOtherForm(typed, reported) {
		return false
	}
	if usual, known := findModel(want); known {
		want.gb = usual.GB
	}
	return want.gb == 0 || have.gb == 0 || want.gb == have.gb
}

// HasBrand reports whether a name begins with a brand, as those that drivers report do.
func HasBrand(name string) bool {
	brand, _, _ := strings.Cut(name, " ")
	return slices.Contains([]string{"NVIDIA", "Tesla", "Quadro", "GeForce", "GRID"}, brand)
}

// IsOtherModel reports whether a typed name is known to mean another model than the one that a driver reports, as
// "RTX 3090" does beside "NVIDIA GeForce RTX 3090 Ti". The size of the memory does not count.
func IsOtherModel(typed, reported string) bool {
	want := parseName(typed)
	have := parseName(reported)
	if want.model == "" {
		return false
	}
	areBothKnown := len(cardsByModel()[want.model]) > 0 && len(cardsByModel()[have.model]) > 0
	isWholeName := HasBrand(typed) || areBothKnown
	return isWholeName && (want.model != have.model || want.isPartition() != have.isPartition())
}

// HasOtherForm reports whether two names state different form factors, such as SXM and PCIe.
func HasOtherForm(typed, reported string) bool {
	reportedForms := listForms(reported)
	isLacking := func(form string) bool { return !slices.Contains(reportedForms, form) }
	return len(reportedForms) > 0 && slices.ContainsFunc(listForms(typed), isLacking)
}

// StatesForm reports whether a name has a form factor.
func StatesForm(name string) bool { return len(listForms(name)) > 0 }

func listForms(name string) []string {
	if card, isMachine := readMachine(name); isMachine {
		name = card
	}
	name = strings.ToLower(name)
	if parseName(name).model == "h100" { // its driver names only the memory of that form
		name = strings.ReplaceAll(name, "hbm", "sxm")
	}
	return formFactor.FindAllString(name, -1)
}

// NameWithForm returns the name of the card that was looked up by some text. That is the text itself if it states a
// form factor, since one card stands for all of those.
func (c Card) NameWithForm(text string) string {
	if !StatesForm(text) {
		return c.Name
	}
	if card, isMachine := readMachine(text); isMachine {
		return card
	}
	return strings.TrimSpace(text)
}
