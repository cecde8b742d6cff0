package runtable

import (
	"fmt"
	"strings"
)

// errorCells collects the cells in which a calculation failed. They count as empty, which
// changes the fit, so the user is told.
type errorCells struct {
	first []string
	count int
}

// mostErrorCells is how many of them are named.
const mostErrorCells = 3

func (e *errorCells) see(h header, line int, cells []string) {
	for _, c := range h.columns {
		text := cells[c.at]
		// Outside amounts, NaN is how pandas writes an empty cell.
		isError := strings.HasPrefix(text, "#") || says(text, "inf -inf infinity") || c.field.peak() && says(text, "nan")
		if !isError || !blank(text) {
			continue
		}
		if e.count++; e.count <= mostErrorCells {
			e.first = append(e.first, fmt.Sprintf("%s in %s on line %d", text, shown(c.name), line))
		}
	}
}

func (e errorCells) notes() []string {
	if e.count == 0 {
		return nil
	}
	return []string{"not used: " + joinFirst(e.first, e.count) + " (read as empty; correct such cells to have them fitted)"}
}
