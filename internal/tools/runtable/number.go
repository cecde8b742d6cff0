package runtable

import (
	"math/bits"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// number is digits / 10^scale.
type number struct {
	digits uint64
	scale  int
}

// whole is the number if it is a whole one.
func (n number) whole() (int64, bool) {
	for ; n.scale > 0; n.scale-- {
		if n.digits%10 != 0 {
			return 0, false
		}
		n.digits /= 10
	}
	for ; n.scale < 0; n.scale++ {
		if n.digits > 1<<59/10 {
			return 0, false
		}
		n.digits *= 10
	}
	return int64(n.digits), n.digits < 1<<60
}

// decimals is how many digits stand behind the mark, zeros at the end aside: pandas
// writes 1900.0 for 1900.
func (n number) decimals() int {
	for n.scale > 0 && n.digits%10 == 0 {
		n.digits, n.scale = n.digits/10, n.scale-1
	}
	return n.scale
}

// times is the number in bytes of a unit, rounded; the largest number where it is
// more than any amount.
func (n number) times(unit int64) int64 {
	hi, lo := bits.Mul64(n.digits, uint64(unit))
	for ; n.scale < 0; n.scale++ {
		if hi > 0 || lo > 1<<59 {
			return 1 << 62
		}
		lo *= 10
	}
	for ; n.scale > 1; n.scale-- {
		hi, lo = hi/10, divide(hi%10, lo)
	}
	if n.scale == 1 {
		var carry uint64
		lo, carry = bits.Add64(lo, 5, 0)
		hi, lo = (hi+carry)/10, divide((hi+carry)%10, lo)
	}
	if hi > 0 || lo > 1<<62 {
		return 1 << 62
	}
	return int64(lo)
}

func divide(hi, lo uint64) uint64 {
	q, _ := bits.Div64(hi, lo, 10)
	return q
}

// maxDigits is how many digits a number may have.
const maxDigits = 18

// parseNumber reads a number whose decimal mark is the given one. Thousands may be
// marked by the other mark, by spaces, apostrophes or underscores.
func parseNumber(text string, decimal byte) (n number, ok bool) {
	text = strings.TrimPrefix(text, "+")
	text, exponent, ok := cutExponent(text)
	if !ok {
		return n, false
	}
	if exponent != noExponent { // no thousands go with it: any mark is decimal
		text = strings.Replace(text, ",", ".", 1)
		decimal = '.'
		n.scale = -exponent
	}
	before, after, _ := strings.Cut(text, string(decimal))
	if before, ok = ungrouped(before, decimal); !ok || before == "" && after == "" || len(before)+len(after) > 2*maxDigits {
		return n, false
	}
	digits := before + after
	if strings.Trim(digits, "0123456789") != "" {
		return n, false
	}
	used := 0
	for ; used < len(digits) && n.digits < 1e17; used++ { // the 19th digit of an amount is below any byte
		n.digits = n.digits*10 + uint64(digits[used]-'0')
	}
	n.scale += used - len(before)
	return n, used >= len(before)
}

const noExponent = 1 << 20

func cutExponent(text string) (rest string, exponent int, ok bool) {
	at := strings.IndexAny(text, "eE")
	if at < 0 {
		return text, noExponent, true
	}
	digits := text[at+1:]
	minus := strings.HasPrefix(digits, "-")
	digits = strings.TrimLeft(digits, "+-")
	if at == 0 || len(digits) == 0 || len(digits) > 2 || strings.Trim(digits, "0123456789") != "" {
		return "", 0, false
	}
	if exponent, _ = strconv.Atoi(digits); exponent > maxDigits {
		return "", 0, false
	}
	if minus {
		exponent = -exponent
	}
	return text[:at], exponent, true
}

// ungrouped takes the marks of thousands out of a whole number; ok is false where
// they stand elsewhere.
func ungrouped(text string, decimal byte) (string, bool) {
	rest := strings.TrimLeft(text, "0123456789")
	if rest == "" {
		return text, true
	}
	mark, _ := utf8.DecodeRuneInString(rest)
	if mark != rune(otherMark(decimal)) && !strings.ContainsRune(" \u00a0\u2009\u202f'’_", mark) {
		return text, false
	}
	parts := strings.Split(text, string(mark))
	for i, part := range parts {
		if i == 0 && (len(part) == 0 || len(part) > 3 || part[0] == '0') || i > 0 && len(part) != 3 {
			return text, false
		}
	}
	return strings.Join(parts, ""), true
}

// otherMark returns the comma for the point, and the point for the comma.
func otherMark(decimal byte) byte {
	if decimal == ',' {
		return '.'
	}
	return ','
}

// remark is what people write around a number: "~12 GB", "12.3 ± 0.1", "2048 (default)", "12 GB ✅".
var remark = regexp.MustCompile(`^[~≈] ?| ?(?:±|\+/-) ?[0-9.,]+| \([^()]*\)$| ?[*†✅✓]+$`)

// splitUnit cuts the letters off the end of an amount, and drops remarks.
func splitUnit(text string) (digits, unit string) {
	if strings.IndexFunc(text, func(r rune) bool { return r >= '~' || r == '(' || r == '*' || r == '/' }) >= 0 {
		text = remark.ReplaceAllStringFunc(text, func(found string) string {
			if unit := strings.Trim(found, " ()"); unitBytes(unit) > 0 {
				return unit
			}
			return ""
		})
	}
	digits = strings.TrimRightFunc(text, unicode.IsLetter)
	return table.Trim(digits), text[len(digits):]
}

// blank is whether a cell says that a value is not known.
func blank(text string) bool {
	if len(text) > 8 {
		return false
	}
	switch strings.ToLower(text) {
	case "", "-", "/", "--", "–", "—", "?", "n/a", "na", "nan", "null", "none", "nil", "#n/a", "[n/a]", "#nv", "<na>", "#value!", "#div/0!", "tbd", "inf", "-inf", "infinity":
		return true
	}
	return false
}

// outOfMemory is whether a cell says that a run ran out of memory.
func outOfMemory(text string) bool {
	if len(text) > 4000 || !strings.ContainsAny(text, "oO") {
		return false
	}
	text = plain(text)
	if strings.HasSuffix(text, "nooom") || strings.HasSuffix(text, "notoom") || strings.HasSuffix(text, "withoutoom") ||
		strings.HasSuffix(text, "nearoom") || strings.HasSuffix(text, "headroom") {
		return false
	}
	return strings.HasPrefix(text, "oom") || strings.HasSuffix(text, "oom") || strings.Contains(text, "outofmemory")
}
