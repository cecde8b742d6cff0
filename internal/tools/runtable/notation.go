package runtable

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/proto"
)

// mostMemory is more than any one card has, likely as much as any has today.
const (
	mostMemory = 2048 * int64(proto.GiB)
	likely     = 512 * int64(proto.GiB)
	// leastProcess is less than a process with a context on a card holds.
	leastProcess = 64 * int64(proto.MiB)
)

// notation is how the numbers of a table are written. A file has one: what one of
// its cells tells holds for all.
type notation struct {
	decimal byte
	// decimals is the most that each column shows: "20" in a column with one
	// decimal is a 20.0 whose zero a spreadsheet took.
	decimals []int
	// unit is that of each column whose name has none.
	units []string
}

// learnNotation reads every number of a table twice, with a decimal point and with
// a decimal comma, and keeps what makes sense.
func learnNotation(g *table.Grid, h header, o Options) (n notation, taken []string, err error) {
	n.decimal = o.Decimal
	if n.decimal == 0 {
		if n.decimal, taken, err = decimalMark(g, h, o); err != nil {
			return n, nil, err
		}
	}
	n.decimals, n.units = make([]int, len(h.columns)), make([]string, len(h.columns))
	least := make([]int64, len(h.columns)) // of amounts without a unit
	for i := range n.decimals {
		n.decimals[i], least[i] = -maxDigits, math.MaxInt64
	}
	_, err = h.each(g, func(_ int, cells []string, _ string) {
		for i, c := range h.columns {
			if !c.field.amount() || cells[c.at] == "" {
				continue
			}
			digits, unit := splitUnit(cells[c.at])
			if v, ok := parseNumber(digits, n.decimal); ok {
				n.decimals[i] = max(n.decimals[i], v.decimals())
				if unit == "" && v.digits > 0 {
					least[i] = min(least[i], v.times(1))
				}
			}
		}
	})
	for i, c := range h.columns {
		if n.units[i] = c.unit; c.unit != "" || !c.field.amount() || least[i] == math.MaxInt64 {
			continue
		}
		switch {
		case o.Unit != "":
			n.units[i] = strings.ToLower(o.Unit)
		case least[i] > mostMemory/int64(proto.MiB): // as MiB, more than any card has
			n.units[i] = "bytes"
			taken = append(taken, fmt.Sprintf("%s in bytes", shown(c.name)))
		default:
			return n, nil, fmt.Errorf("column %s does not name its unit: write it as in %s_gib, _mib or _bytes, or use --unit", shown(c.name), c.field.name())
		}
	}
	return n, taken, err
}

// decimalMark finds the decimal mark. The error is for a table that makes sense
// either way and says something else each time.
func decimalMark(g *table.Grid, h header, o Options) (mark byte, taken []string, err error) {
	var againstPoint, againstComma int // cells that make no sense with that mark
	var either struct{ column, text string }
	_, err = h.each(g, func(_ int, cells []string, _ string) {
		for _, c := range h.columns {
			text := cells[c.at]
			if c.field > capBytes || c.field == environment || !strings.ContainsAny(text, ".,") || outOfMemory(text) {
				continue
			}
			a, okA := c.sensible(text, '.', o.Unit)
			b, okB := c.sensible(text, ',', o.Unit)
			if !okA && !okB && c.field == reserved { // reserved MiB have a fraction after all, as a mean does
				anyPeak := column{meaning: meaning{field: allocated, unit: c.unit}}
				a, okA = anyPeak.sensible(text, '.', o.Unit)
				b, okB = anyPeak.sensible(text, ',', o.Unit)
			}
			if digits, _ := splitUnit(text); !okA && !okB { // the cell is wrong for another reason than its mark
				_, okA = parseNumber(digits, '.')
				_, okB = parseNumber(digits, ',')
				b = a
			}
			if !okA {
				againstPoint++
			}
			if !okB {
				againstComma++
			}
			if okA && okB && a != b && either.text == "" {
				either.column, either.text = c.name, text
			}
		}
	})
	switch {
	case err != nil:
		return 0, nil, err
	case againstPoint > againstComma:
		mark = ','
	case againstPoint < againstComma || either.text == "":
		mark = '.'
	default:
		own, other := "point", "comma"
		if strings.Contains(either.text, ",") {
			own, other = other, own
		}
		return 0, nil, fmt.Errorf("%s %s is ambiguous: use --decimal %s if it has decimals, or --decimal %s if it has a thousands separator",
			shown(either.column), shown(either.text), own, other)
	}
	if either.text != "" && min(againstPoint, againstComma) > 0 { // the cells disagree, and the majority decided
		digits, _ := splitUnit(either.text)
		v, _ := parseNumber(digits, mark)
		if whole, ok := v.whole(); ok {
			taken = append(taken, fmt.Sprintf("%s as %d", shown(either.text), whole))
		}
	}
	return mark, taken, nil
}

// sensible reads a cell with a decimal mark; ok is false where no run has such a
// number.
func (c column) sensible(text string, decimal byte, without string) (bytes int64, ok bool) {
	digits, unit := splitUnit(text)
	n, ok := parseNumber(digits, decimal)
	if !ok {
		return 0, blank(text)
	}
	if !c.field.amount() {
		if strings.EqualFold(unit, "k") {
			return n.times(1 << 10), true
		}
		return n.whole()
	}
	unit = cmp.Or(unit, c.unit, without, "bytes")
	bytes = n.times(unitBytes(unit))
	switch {
	case n.digits == 0:
	case bytes > likely, bytes < int64(proto.MiB), c.field == process && bytes < leastProcess:
		return bytes, c.unit == "" && unit == "bytes" // what the unit is, is not known yet
	case c.field == reserved && n.scale > 0 && unitBytes(unit) == int64(proto.MiB) && strings.HasSuffix(strings.ToLower(unit), "ib"):
		_, ok = n.whole() // the allocator takes whole MiB from the driver
		return bytes, ok
	}
	return bytes, true
}
