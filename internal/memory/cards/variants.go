package cards

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// On these models error correction is the owner's choice, and takes a sixteenth of the memory.
// GeForce cards are sold with it off, and usually stay so. On workstation cards it is often on.
var (
	usuallyWithoutECC = regexp.MustCompile(`^(3090ti|4090d?)$`)
	oftenWithECC      = regexp.MustCompile(`^(a\d{3}0|\d{3}0ada)$`)
)

// otherSizes are those in which a model also comes, beside the sizes that the tables list.
var otherSizes = map[string]string{"2060": "RTX 2060 12GB", "3060": "RTX 3060 8GB", "3080": "RTX 3080 12GB", "v100": "V100 32GB"}

// variant is another card that the user may have meant.
type variant struct {
	Card
	// assumed and instead say how the two differ, and flag how to ask for this one.
	assumed, instead, flag string
}

func (c Card) listVariants() (variants []variant) {
	model := parseName(c.Name).model
	for _, other := range cardsByModel()[model] {
		if c.anySize && other.GB != c.GB {
			variants = append(variants, variant{other, fmt.Sprintf("%d GB", c.GB), fmt.Sprintf("%d GB", other.GB), fmt.Sprintf("--card-memory %dGB", other.GB)})
		}
	}
	if other, ok := Lookup(otherSizes[model]); ok && c.anySize {
		variants = append(variants, variant{other, fmt.Sprintf("%d GB", c.GB), fmt.Sprintf("%d GB", other.GB), fmt.Sprintf("--gpu %q", other.Name)})
	}
	total, assumed, instead := proto.Bytes(c.GB)*proto.GiB, "ECC on", "ECC off"
	if usuallyWithoutECC.MatchString(model) {
		total, assumed, instead = total-total/16, instead, assumed
	} else if !oftenWithECC.MatchString(model) {
		return variants
	}
	if total -= 12 * proto.MiB; c.anyECC { // as nvidia-smi shows it
		variants = append(variants, variant{WithTotal(c.Name, total), assumed, instead, fmt.Sprintf("--card-memory %dMiB", total/proto.MiB)})
	}
	return variants
}

// CompareVariants says how an answer changes if a card from Resolve has another size or ECC setting
// than its name was taken to mean. answerOn gives the answer as a phrase, or "" if it is the same.
func (c Card) CompareVariants(answerOn func(Card) string) string {
	var sentences []string
	for _, v := range c.listVariants() {
		if answer := answerOn(v.Card); answer != "" {
			sentences = append(sentences, fmt.Sprintf("this answer is for a card with %s. With %s, %s (%s)", v.assumed, v.instead, answer, v.flag))
		}
	}
	return strings.Join(sentences, "; ")
}

// CompareFit is CompareVariants for the question whether a reserve fits.
func (c Card) CompareFit(reserve proto.Bytes) string {
	return c.CompareVariants(func(other Card) string {
		switch fits := reserve <= other.Usable; {
		case fits == (reserve <= c.Usable):
			return ""
		case fits:
			return "the job fits"
		}
		return "the job does not fit"
	})
}
