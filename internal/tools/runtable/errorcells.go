package runtable

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// mostErrorCells is how many cells with an error are named.
const mostErrorCells = 3

// listErrorCells names the cells of a row in which a calculation failed. They count as empty, which
// changes the fit, so the user is told.
func (h header) listErrorCells(line int, cells []string) (found []string) {
	for _, c := range h.columns {
		text := cells[c.at]
		// Outside amounts, NaN is how pandas writes an empty cell.
		isError := strings.HasPrefix(text, "#") || says(text, "inf -inf infinity") || c.field.peak() && says(text, "nan")
		if isError && blank(text) {
			found = append(found, fmt.Sprintf("%s in %s on line %d", text, shown(c.name), line))
		}
	}
	return found
}

func noteErrorCells(cells []string) []string {
	if len(cells) == 0 {
		return nil
	}
	return []string{"not used: " + lists.JoinFirst(cells, mostErrorCells) + " (read as empty; correct such cells to have them fitted)"}
}
