package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	// groupedNumber is a number with separators, and its unit if it has one.
	groupedNumber = lazyregexp.New(`([0-9]+(?:[.,'’][0-9]+)+)([\s\p{Zs}]*(?i:bytes|[kmgt]i?b?\b|b\b)|/|$)?`)
	thousands     = lazyregexp.New(`^[1-9][0-9]{0,2}(?:[.,'’][0-9]{3})+$`)
	separators    = strings.NewReplacer(".", "", ",", "", "'", "", "’", "")
)

// normalizeSizes rewrites sizes in a local format (7,79 GiB; 1.024,00 MiB; 1,048,576 bytes)
// with a decimal point and without groups. It needs the line's spaces: without them, a comma
// between two numbers looks like one inside a number.
func normalizeSizes(line string) string {
	if !hasLocalNumber(line) {
		return line
	}
	var out strings.Builder
	done := 0
	for _, m := range groupedNumber().FindAllStringSubmatchIndex(line, -1) {
		digits, unit := line[m[2]:m[3]], strings.ToLower(strings.TrimSpace(line[m[3]:m[1]]))
		out.WriteString(line[done:m[2]])
		out.WriteString(normalizeNumber(digits, unit, m[4] >= 0))
		done = m[3]
	}
	return out.String() + line[done:]
}

// hasLocalNumber is a quick test for a comma or apostrophe between digits, or a point
// that may separate thousands, in a number that may be a size.
func hasLocalNumber(line string) bool {
	for i := 1; i+1 < len(line); i++ {
		if line[i-1]-'0' > 9 {
			continue
		}
		c, rest := line[i], line[i+1:]
		if (c == ',' || c == '\'') && rest[0]-'0' <= 9 || strings.HasPrefix(line[i:], "’") ||
			c == '.' && len(rest) > 4 && (rest[3] == '.' || strings.HasPrefix(rest[3:], " bytes")) {
			after := strings.TrimLeft(line[i:], "0123456789.,'’ \u00a0\u202f")
			if after == "" || strings.IndexByte("bBkKmMgGtT/)", after[0]) >= 0 {
				return true
			}
			i = len(line) - len(after)
		}
	}
	return false
}

func normalizeNumber(digits, unit string, isSize bool) string {
	last := strings.LastIndexAny(digits, ".,")
	if last < 0 {
		return separators.Replace(digits)
	}
	whole, mark, rest := digits[:last], digits[last:last+1], digits[last+1:]
	repeated, plain := strings.Contains(whole, mark), separators.Replace(whole) == whole
	// One group of three is a fraction of a GiB, but thousands of a smaller unit.
	smallUnit := strings.HasPrefix(unit, "b") || mark == "," && strings.ContainsAny(unit, "km")
	switch {
	case thousands().MatchString(digits) && (repeated || plain && smallUnit):
		return separators.Replace(digits)
	case isSize && !repeated && (plain || thousands().MatchString(whole)) && (unit != "" || len(rest) == 2):
		return separators.Replace(whole) + "." + rest
	}
	return digits
}
