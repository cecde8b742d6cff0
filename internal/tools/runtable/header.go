package runtable

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// column is one that plays a part.
type column struct {
	meaning
	at   int
	name string
}

// header says where the columns of a table are.
type header struct {
	row     int // the names' place in the grid, -1 for JSON
	size    int
	columns []column
	names   []string
	named   named
	idle    []string // columns that are not used
	variant string   // the setup whose peaks are read
	// Sizes that the setup's name gives, as in "peak, batch 4"; 0 for none.
	batch, chunk int
	// headsRows says that the names stand above a table, which tells them from a line of prose.
	headsRows bool
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789.,") == "" }

// isValue reports whether a cell holds more than a unit.
func isValue(cell string) bool { return !blank(cell) && unitBytes(strings.Trim(cell, "[]()")) == 0 }

// unitsBelow takes the units from a row of their own below the names.
// It fails if a character that could not be decoded, such as a no-break space, may hide a unit there.
func (h header) unitsBelow(cells []string) error {
	readable := lists.Map(cells, func(cell string) string { return strings.ReplaceAll(cell, "\uFFFD", "") })
	if slices.ContainsFunc(readable, isValue) {
		return nil
	}
	if err := plaintext.CheckLetters(strings.Join(cells, "")); err != nil {
		return fmt.Errorf("the row of units: %w", err)
	}
	for i, c := range h.columns {
		if c.unit == "" && c.field.amount() && c.at < len(cells) {
			h.columns[i].unit = strings.ToLower(strings.Trim(cells[c.at], "[]()-"))
		}
	}
	return nil
}

// readHeader reads names. The error says what is missing or there twice.
func readHeader(names []string, n named) (header, error) {
	h := header{size: len(names), names: slices.Clone(names), named: n}
	var problems []string
	seen := map[string]bool{}
	for i, m := range n.meanings(names) {
		name := names[i]
		if m.field != nothing && m.field != unused && seen[plain(name)] {
			problems = lists.AddNew(problems, fmt.Sprintf("column %q appears twice", name))
			continue
		}
		seen[plain(name)] = true
		c := column{meaning: m, at: i, name: name}
		other := slices.IndexFunc(h.columns, func(o column) bool { return o.field == m.field && o.variant == m.variant && m.field != param })
		switch {
		case m.field == unused || name == "":
		case m.field == nothing:
			h.idle = append(h.idle, name)
		case other < 0:
			h.columns = append(h.columns, c)
		case m.rank < h.columns[other].rank:
			h.idle = append(h.idle, h.columns[other].name)
			h.columns[other] = c
		default:
			h.idle = append(h.idle, name)
		}
	}
	twice := len(problems)
	problems = append(problems, h.findMissingSize()...)
	if !slices.ContainsFunc(h.columns, func(c column) bool { return c.field.peak() }) {
		problems = append(problems, "a column of peaks is missing (peak_allocated_gib, peak_reserved_gib or process_gib)")
	}
	if len(problems) > twice && len(h.idle) > 0 {
		problems = append(problems, "unrecognised columns: "+listed(h.idle), nameThem)
		if slices.ContainsFunc(h.idle, func(name string) bool { return strings.ContainsAny(name, "0123456789") }) {
			problems = append(problems, rowPerRun)
		}
	}
	if len(problems) > 0 {
		return h, errors.New(strings.Join(problems, "; "))
	}
	return h, nil
}

const rowPerRun = "if the lengths are the column headings, write a row for each run instead"

const noHeader = "there is no header that names a length and a peak, as in seq_len,batch,peak_reserved_gib; " +
	rowPerRun + "; " + nameThem

const nameThem = "map your own column names with --column seq_len=NAME or --column process_gib=NAME"

// meanings reads a row of names, of which some depend on the others: "context" is the
// length where nothing else is, and a guess at a peak gives way to a sure one.
func (n named) meanings(names []string) []meaning {
	all := make([]meaning, len(names))
	var hasLength, hasPeak bool
	for i, name := range names {
		all[i] = n.meaning(name)
		hasLength = hasLength || all[i].field == seqLen
		hasPeak = hasPeak || all[i].field.peak() && all[i].rank != rankPhrase
	}
	for i, m := range all {
		switch {
		case m == meaning{field: context} && !hasLength:
			all[i] = meaning{field: seqLen, rank: rankPhrase}
		case m.field.peak() && m.rank == rankPhrase && hasPeak && (m.unit == "" || m.vague):
			all[i] = meaning{}
		}
	}
	markVariants(all, names)
	return all
}

// maxVariants bounds how often a table is read.
const maxVariants = 32

// markVariants finds the peaks of setups that stand side by side: those that the caller gave
// one role, or else, in a table without a plain peak, two or more with further words in their names.
func markVariants(all []meaning, names []string) {
	var named [fields]int
	for _, m := range all {
		if m.rank == rankNamed {
			named[m.field]++
		}
	}
	hasPeak := slices.ContainsFunc(all, func(m meaning) bool { return m.field.peak() })
	found := map[int]meaning{}
	for i, m := range all {
		if m.field.peak() && m.rank == rankNamed && named[m.field] > 1 {
			m.variant = names[i]
		} else if m.field == nothing && !hasPeak {
			m = readVariant(names[i])
		}
		if m.variant != "" && len(found) < maxVariants {
			found[i] = m
		}
	}
	for i, m := range found {
		if len(found) > 1 {
			all[i] = m
		}
	}
}

// splitVariants returns a header for each setup, with only its peaks.
func (h header) splitVariants() (all []header) {
	seen := map[string]bool{}
	for _, c := range h.columns {
		if c.variant != "" && !seen[c.variant] {
			one := h
			one.variant, seen[c.variant] = c.variant, true
			one.batch, one.chunk = one.cutSize(batch, batchInName), one.cutSize(chunkSize, chunkInName)
			one.columns = slices.DeleteFunc(slices.Clone(h.columns), func(o column) bool { return o.variant != "" && o.variant != c.variant })
			all = append(all, one)
		}
	}
	if all == nil {
		return []header{h}
	}
	return all
}

var (
	batchInName = lazyregexp.New(`(?i)(?:^|-)(?:batch(?:-?size)?|bsz?)-([1-9][0-9]{0,5})(?:-|$)`)
	chunkInName = lazyregexp.New(`(?i)(?:^|-)chunks?(?:-?size)?-([1-9][0-9]{0,5})(?:-|$)`)
)

// cutSize takes a size out of the setup's name, unless a column gives it.
func (h *header) cutSize(f field, pattern lazyregexp.Regexp) int {
	match := pattern().FindStringSubmatch(h.variant)
	if _, hasColumn := h.of(f); hasColumn || match == nil {
		return 0
	}
	h.variant = strings.Trim(strings.Replace(h.variant, match[0], "-", 1), "-")
	size, _ := strconv.Atoi(match[1]) // the pattern allows only a few digits
	return size
}

// applyRowUnit gives a row's peaks the row's unit, and empties them if that is no amount of memory.
func (h header) applyRowUnit(cells []string) {
	unit, ok := h.of(rowUnit)
	for _, c := range h.columns {
		switch {
		case !ok || !c.field.peak() || c.unit != "" || blank(cells[unit.at]) || blank(cells[c.at]):
		case unitBytes(cells[unit.at]) == 0:
			cells[c.at] = ""
		case isNumber(written(cells[c.at])):
			cells[c.at] += " " + cells[unit.at]
		}
	}
}

func (h header) of(f field) (column, bool) {
	i := slices.IndexFunc(h.columns, func(c column) bool { return c.field == f })
	if i < 0 {
		return column{}, false
	}
	return h.columns[i], true
}

// each calls do for every row of the table, with what is wrong with its form. It returns
// the rows where other tables begin.
func (h header) each(g *table.Grid, do func(line int, cells []string, problem string)) (otherTables []int, err error) {
	var buffer []string
	var inOtherTable, hasRows, belowRule bool
	summaries := summaries{header: h}
	for i := h.row + 1; i < g.Len(); i++ {
		buffer = g.Cells(i, buffer[:0])
		cells := h.trim(g, buffer)
		belowRule = belowRule || hasRows && g.FollowsRule(i)
		if h.isNoRun(g, i, cells, &summaries) {
			continue
		}
		if h.beginsTable(g, i, cells) {
			if inOtherTable = !h.isSameHeader(cells); inOtherTable {
				if err := h.checkOtherTable(g, i); err != nil {
					return nil, err
				}
				otherTables = append(otherTables, i)
			}
			hasRows, belowRule = false, false
			continue
		}
		if !inOtherTable && belowRule && (len(cells) != h.size || !h.hasLength(cells)) { // the rule closed the table
			inOtherTable, otherTables = true, append(otherTables, i)
		}
		if inOtherTable {
			continue
		}
		hasRows, belowRule = true, false
		problem := ""
		switch {
		case len(cells) > h.size:
			problem = fmt.Sprintf("%d cells where the header has %d; if the numbers have decimal commas, separate the cells with semicolons", len(cells), h.size)
		case len(cells) < h.size && !g.Loose:
			problem = fmt.Sprintf("%d cells where the header has %d", len(cells), h.size)
		}
		for len(cells) < h.size {
			cells = append(cells, "")
		}
		summaries.addRun(cells)
		h.applyRowUnit(cells)
		do(g.Line(i), cells, problem)
	}
	return otherTables, nil
}

// isNoRun reports whether a row is a comment, a remark or a summary.
func (h header) isNoRun(g *table.Grid, row int, cells []string, summaries *summaries) bool {
	if h.isComment(g, cells) {
		return true
	}
	return !g.IsHeader(row) && (h.skips(cells) || summaries.matches(cells))
}

// trim cuts the cells off a row that stand beside the table.
func (h header) trim(g *table.Grid, cells []string) []string {
	if g.RowNames && len(cells) == h.size+1 && (!g.MayBeComment(cells[0]) || table.IsNumberLabel(cells[0])) {
		cells = cells[1:] // the row's name, which has none itself
	}
	// In a sheet no cell can slip into another column: what stands beside the table is a note.
	for len(cells) > h.size && (cells[len(cells)-1] == "" || g.Loose && !g.RowNames) {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// skips is whether a row holds nothing but units, or one text and nothing else: a
// note.
func (h header) skips(cells []string) bool {
	filled, last := 0, ""
	for _, c := range cells {
		if c != "" {
			filled++
			last = c
		}
	}
	return !slices.ContainsFunc(cells, isValue) || filled == 1 && h.size > 1 && !strings.ContainsAny(last[:1], "0123456789+-.,{[") && !outOfMemory(last)
}

// again is whether a row names columns once more, as files that were put together do.
func (h header) again(cells []string) bool {
	size, _ := h.of(h.named.sizeField())
	if size.at >= len(cells) {
		return false
	}
	cell := cells[size.at]
	if cell == "" || strings.ContainsAny(cell, "0123456789") {
		return false
	}
	return cell == size.name || h.named.meaning(cell).field == h.named.sizeField()
}

// taken says which columns were taken for what, where the names do not say it in
// our words.
func (h header) taken() (out []string) {
	for _, c := range h.columns {
		switch {
		case c.vague:
			out = append(out, fmt.Sprintf("%s as what PyTorch reserved (name it peak_allocated or process if it is that)", shown(c.name)))
		case c.rank > 0 && plain(c.name) != "processpeakbytes" && c.field != param:
			out = append(out, fmt.Sprintf("%s as %s", shown(c.name), c.field.name()))
		}
	}
	if h.named.seqLen > 0 {
		out = append(out, fmt.Sprintf("length %d for every run", h.named.seqLen))
	}
	if h.batch > 0 {
		out = append(out, fmt.Sprintf("batch %d from that name", h.batch))
	} else if _, ok := h.of(batch); !ok {
		out = append(out, "batch 1 for every run (there is no batch column)")
	}
	return out
}

// listed names columns in a sentence.
func listed(names []string) string { return lists.JoinFirst(lists.Map(names, shown), maxIdle) }

// maxIdle is how many unused columns are named.
const maxIdle = 12

// shown is a text of the file in a sentence: quoted where it has what could be
// taken for the sentence, or for a command of the terminal.
func shown(text string) string {
	text = written(text)
	quoted := fmt.Sprintf("%.60q", text)
	if strings.ContainsAny(text, ",;\"'") || quoted != `"`+text+`"` {
		return quoted
	}
	return text
}
