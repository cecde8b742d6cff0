package table

// Transpose returns the rows from first to before end with rows and columns exchanged. A row's line is then the
// number of its former column, from 1. Rows that are shorter than the first are filled with empty cells.
func (g *Grid) Transpose(first, end int) *Grid {
	var rows [][]string
	for i := first; i < end; i++ {
		rows = append(rows, g.Cells(i, nil))
	}
	turned := &Grid{Notes: g.Notes}
	cells := make([]string, len(rows))
	for column := range rows[0] {
		clear(cells)
		for i, row := range rows {
			if column < len(row) {
				cells[i] = row[column]
			}
		}
		turned.add(column+1, cells)
	}
	return turned
}
