package runtable

import "fmt"

// mixture looks for runs that are alike in every column that is read and far apart
// in their peaks. Some other setting then differs, and one fit through both is wrong
// for each.
type mixture struct {
	first map[[3]int]seenRun // by group, length and batch
	note  string
}

type seenRun struct {
	line  int
	peaks [3]int64
	cells []string
}

const (
	// farApart is a ratio of peaks that repeats of one run do not reach.
	farApart = 1.25
	// maxSeen bounds how many runs are kept to compare with.
	maxSeen = 4096
)

func (m *mixture) see(h header, row Row, cells []string) {
	if m.note != "" || row.LeftOut != "" {
		return
	}
	p := row.Point
	key, peaks := [3]int{row.Group, p.SeqLen, p.Batch}, [3]int64{p.Allocated, p.Reserved, p.Process}
	other, ok := m.first[key]
	if !ok && len(m.first) < maxSeen {
		m.first[key] = seenRun{row.Line, peaks, append([]string(nil), cells...)}
	}
	for i, a := range peaks {
		b := other.peaks[i]
		if a == 0 || b == 0 || float64(max(a, b)) < farApart*float64(min(a, b)) {
			continue
		}
		m.note = fmt.Sprintf("warning: lines %d and %d have the same length and batch but peaks %.0f %% apart, and are fitted together", other.line, row.Line, 100*(float64(max(a, b))/float64(min(a, b))-1))
		var differ []string
		for at, name := range h.names {
			if cells[at] != other.cells[at] && name != "" && h.named.meaning(name).field <= unused {
				differ = append(differ, name)
			}
		}
		if len(differ) > 0 {
			m.note += "; they differ in " + listed(differ) + ": --column param=NAME fits each value of a column by itself"
		}
		return
	}
}
