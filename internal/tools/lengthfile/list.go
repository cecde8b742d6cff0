package lengthfile

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

var (
	// grouped is a number with a mark of thousands.
	grouped = regexp.MustCompile(`^([1-9][0-9]?)[,. '’]([0-9]{3})(?:[.,]00?)?$`)
	// endsGrouped is a line whose last comma may be a mark of thousands.
	endsGrouped = regexp.MustCompile(`(?:^| )[0-9]{1,3},[0-9]{3}$`)
)

// length reads a cell: 384, "1,024", "384 aa", and 384.0 or 3.84e+02 as pandas and
// numpy write it. 64.000 is none, as it can be two things.
func length(cell string) (n int, ok bool) {
	cell = strings.Trim(strings.TrimSuffix(strings.ToLower(cell), "aa"), ` "`)
	if n, err := strconv.Atoi(cell); err == nil {
		return n, true
	}
	if m := grouped.FindStringSubmatch(cell); m != nil {
		n, _ = strconv.Atoi(m[1] + m[2]) // five digits at most
		return n, !strings.HasSuffix(cell, ".000")
	}
	if strings.HasSuffix(cell, ",000") || strings.HasSuffix(cell, ".000") {
		return 0, false
	}
	f, err := strconv.ParseFloat(strings.Replace(cell, ",", ".", 1), 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > math.MaxInt32 {
		return 0, false
	}
	return int(f), true
}

// listed reads a line of a file without a header: a length alone, or behind a name.
// Where the name is a number too, it says what it took.
func listed(line string) (r Record, taken string, err error) {
	line = strings.TrimRight(line, ",;")
	separator := table.Separators(line)[0]
	cells, _ := table.SplitRow(line, separator) // none where a quote stays open
	ok := false
	switch {
	case separator == ',' && endsGrouped.MatchString(line) && !strings.HasPrefix(line, "# "):
	case len(cells) == 1:
		r.Length, ok = length(cells[0])
	case len(cells) == 2 && strings.ContainsFunc(cells[0], unicode.IsLetter) && !isLength(cells[0]), len(cells) == 2 && table.IsNumberLabel(cells[0]), separator == '\t' && isIndex(cells):
		r.Length, ok = length(cells[1])
	case len(cells) == 2 && separator == '\t':
		r.Length, ok = length(cells[1])
		taken = "the second column as the lengths, as no header names them"
	}
	if !ok {
		return r, "", fmt.Errorf(`%.40q is not a length, a name with a length, or a FASTA header (">name"); a table needs a header with a column "length" or "sequence", or one for each chain, like "chain_A" and "chain_B"`, line)
	}
	if len(cells) > 1 {
		r.Name = cells[0]
	}
	return r, taken, nil
}

func isLength(cell string) bool {
	_, ok := length(cell)
	return ok
}

// isIndex is whether a row is one of a .fai file: name, length, offset, and the
// residues and bytes of a line, which differ by the line's end.
func isIndex(cells []string) bool {
	if len(cells) != 5 || !isLength(cells[2]) {
		return false
	}
	letters, ok := length(cells[3])
	bytes, _ := length(cells[4])
	return ok && bytes > letters && bytes <= letters+2
}
