package runtable

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/table"
)

var errLengthsAcross = errors.New("the lengths are the column headings, but each run needs a row of its own")

// lengthHeading is like "512", "8k", "L=1,024" or "2048 tokens".
var lengthHeading = lazyregexp.New(`(?i)^[a-z_ =:]*([0-9][0-9,]*) ?(k?)(?: ?(?:tokens?|aa|residues))?$`)

// checkLengthsAcross refuses a table in which one of the first rows has labels, and then growing lengths.
func checkLengthsAcross(g *table.Grid) error {
	const leastLengths, shortest, headerRows = 2, 16, 3
	seen := 0
	for i := 0; i < min(g.Len(), preamble) && seen < headerRows; i++ {
		cells := g.Cells(i, nil)
		if len(cells) <= leastLengths {
			continue
		}
		seen++
		var lengths []int
		for _, cell := range slices.Backward(cells[1:]) {
			m := lengthHeading.FindStringSubmatch(cell)
			if m == nil && lengths == nil { // remarks may follow
				continue
			} else if m == nil {
				break
			}
			n, _ := strconv.Atoi(strings.ReplaceAll(m[1], ",", "")) // too many digits give the largest number
			if m[2] != "" {
				n <<= 10
			}
			lengths = append(lengths, n)
		}
		slices.Reverse(lengths)
		// Two growing numbers may be a run's length and peak, unless they are known to be headings.
		isEnough := len(lengths) > leastLengths || len(lengths) == leastLengths && g.IsHeader(i)
		if isEnough && !isNumber(cells[0]) && lengths[0] >= shortest && slices.IsSorted(lengths) {
			return fmt.Errorf("line %d: %w, as in model,seq_len,process_gib", g.Line(i), errLengthsAcross)
		}
		if slices.ContainsFunc(cells, isNumber) {
			break // the runs have begun
		}
	}
	return nil
}
