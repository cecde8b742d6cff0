package proto

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"unicode"
)

// Amount is an amount of memory as a person wrote it.
type Amount struct {
	// Bytes is the amount, rounded down to a whole byte.
	Bytes Bytes
	// Cut is whether rounding took something away, as from 22.4GiB.
	Cut bool
	// Note is a sentence on a unit that others count in thousands, "" where
	// there is none.
	Note string
}

// Quota is the amount as a limit: what is no whole number of bytes was never
// meant to the byte, and is rounded down to the step.
func (a Amount) Quota(step Bytes) Bytes {
	if a.Cut && a.Bytes >= step {
		return a.Bytes.RoundDown(step)
	}
	return a.Bytes
}

// maxAmount is more than any card or disk has.
const maxAmount = 1 << 60

var (
	amountForm = regexp.MustCompile(`^([0-9.,][0-9., '_]*?) ?(?i:([kmgt]?)(i?)(b|bytes?)?)$`)
	// grouped are digits in groups of three, with what may stand between them.
	grouped = regexp.MustCompile(`^[1-9][0-9]{0,2}(?:(?:,[0-9]{3})+|(?:\.[0-9]{3})+|(?: [0-9]{3})+|(?:'[0-9]{3})+|(?:_[0-9]{3})+)$`)
)

// ParseBytes reads an amount as ParseAmount does, without what there is to say
// about it.
func ParseBytes(text string) (Bytes, error) {
	a, err := ParseAmount(text)
	return a.Bytes, err
}

// ParseAmount reads an amount as people, logs and shops write it: bytes as an
// integer, or a number with a unit in any case, such as 24GiB, 24gib, 24Gi, 24G,
// 24 GB or 22,4 GiB. Units are binary, GB too: a card sold with 24 GB has 24 GiB,
// and tools that print GB mostly count so. Negative amounts, those above 1 EiB and
// those that can be two things, as 24.576 MiB, are refused with one sentence.
func ParseAmount(text string) (Amount, error) {
	plain := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '\u2007' || r == '\u2060' || r == '\ufeff' { // spaces that do not break, and none that shows
			return ' '
		}
		if r == '’' {
			return '\''
		}
		return r
	}, text)
	m := amountForm.FindStringSubmatch(strings.TrimSpace(plain))
	if m == nil || m[2] == "" && m[3] != "" {
		return Amount{}, notAnAmount(text)
	}
	number, unit := m[1], strings.ToUpper(m[2])
	factor := map[string]Bytes{"": 1, "K": KiB, "M": MiB, "G": GiB, "T": 1 << 40}[unit]
	digits, ok := decimal(number)
	if !ok {
		return Amount{}, notAnAmount(text)
	}
	if mayGroup(number) {
		whole := strings.NewReplacer(",", "", ".", "").Replace(number)
		switch factor {
		case 1: // bytes have no decimals
			digits = whole
		case KiB, MiB: // no card has a thousand GiB, so those are decimals
			return Amount{}, fmt.Errorf("%.80q can be %s or %s: write the one that you mean", text, spelled(whole, unit), spelled(digits+"0", unit))
		}
	}
	value, ok := new(big.Rat).SetString(digits)
	if !ok {
		return Amount{}, notAnAmount(text)
	}
	value.Mul(value, new(big.Rat).SetInt64(int64(factor)))
	if value.Cmp(big.NewRat(maxAmount, 1)) > 0 {
		return Amount{}, fmt.Errorf("%.80q is more than 1 EiB", text)
	}
	if !value.IsInt() && factor == 1 {
		return Amount{}, fmt.Errorf("%.80q is not a whole number of bytes", text)
	}
	a := Amount{Bytes: Bytes(new(big.Int).Quo(value.Num(), value.Denom()).Int64()), Cut: !value.IsInt()}
	if unit != "" && m[3] == "" {
		a.Note = fmt.Sprintf("%s is read as %s", strings.TrimSpace(plain), spelled(digits, unit))
	}
	return a, nil
}

func notAnAmount(text string) error {
	return fmt.Errorf("%.80q is not an amount of memory: write bytes as an integer, or a number with KiB, MiB or GiB", text)
}

// spelled is a number with its binary unit, as everybody reads it.
func spelled(digits, unit string) string { return digits + " " + unit + "iB" }

// decimal is a number with a point for its decimals and nothing between its
// digits; ok is false where its marks make no number.
func decimal(number string) (digits string, ok bool) {
	whole, part := number, ""
	if i := strings.LastIndexAny(number, ".,"); i >= 0 && strings.Count(number, number[i:i+1]) == 1 {
		whole, part = number[:i], number[i+1:]
	}
	if grouped.MatchString(whole) {
		whole = strings.NewReplacer(",", "", ".", "", " ", "", "'", "", "_", "").Replace(whole)
	}
	if whole+part == "" || strings.Trim(whole+part, "0123456789") != "" {
		return "", false
	}
	if whole = strings.TrimLeft(whole, "0"); whole == "" {
		whole = "0"
	}
	if part == "" {
		return whole, true
	}
	return whole + "." + part, true
}

// mayGroup reports whether the one mark of a number can stand for thousands as well
// as for decimals.
func mayGroup(number string) bool {
	return grouped.MatchString(number) && strings.Count(number, ".")+strings.Count(number, ",") == 1
}
