package runtable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/proto"
)

// Limit is the most that a file may hold, packed or unpacked.
const Limit = table.Limit

// Options say what a file does not say of itself; the zero value leaves all open.
type Options struct {
	// Workload, GPU and Driver name the runs that do not name their own.
	Workload, GPU, Driver string
	// File is the workload of runs that name none, unless they are ESMFold's in JSON.
	File string
	// Decimal is '.' or ',', or 0 to find it out.
	Decimal byte
	// Unit is that of amounts without one: bytes, mib, gib; empty for none.
	Unit string
	// Columns say what columns hold, each as ROLE=NAME. ROLE is a name that is known
	// (seq_len, process_gib), "param" for a setting that tells groups apart, or "ignore".
	Columns []string
	// SeqLen is the length of all runs in a table that varies only the batch, or 0.
	SeqLen int
}

// Row is one run.
type Row struct {
	Line  int
	Group int // index into the table's Groups
	Point fit.Point
	// LeftOut says why the run is not one to fit; empty for those that are.
	LeftOut Reason

	cardSize      int64 // as the row states it, or 0
	onSeveralGPUs bool
	hadNoRetries  bool // the row says so
	lacksSize     bool // it failed, and has no length or batch size
}

// Reason is the end of a sentence that begins with "runs".
type Reason string

// The reasons to leave a run out of a fit.
const (
	Capped     Reason = "under a quota"
	CappedEnv  Reason = "with a cap in the environment"
	NotPassed  Reason = "that did not pass"
	OutOfCard  Reason = "that ran out of memory"
	MetTheEnd  Reason = "whose allocator met the end of the card"
	WithNoPeak Reason = "with no peak"

	UnknownOutcome Reason = "with an unknown outcome"
	OnSeveralGPUs  Reason = "on several GPUs"
	FilledCard     Reason = "that filled the card"
)

// Table is a whole file of runs.
type Table struct {
	Groups []proto.Group
	Rows   []Row
	// Taken says what was taken for what, where that was a guess.
	Taken []string
	// Notes hold for everything that is fitted from the table.
	Notes []string
	// JSON is set for objects, whose amounts are meters' own.
	JSON bool

	// totalFlags choose an unused column like "total_residues" as the lengths, if there is one.
	totalFlags string
	// unusedSettings are the names of the unused columns that may be settings, for each group.
	unusedSettings map[int][]string
}

// Read reads a file of runs. Wrong rows are told all at once, by a *Problems.
func Read(data []byte, o Options) (Table, error) {
	names, err := readNamed(o)
	if err != nil {
		return Table{}, err
	}
	g, err := table.Read(data, names)
	if err != nil {
		return Table{}, err
	}
	runs, err := readGrid(g, names, o)
	return runs, plaintext.Explain(err)
}

func readGrid(g *table.Grid, names named, o Options) (Table, error) {
	h, err := findHeader(g, names)
	if err == nil {
		return readRuns(g, h, o)
	}
	if runs, ok := readSideways(g, names, o); ok {
		return runs, nil
	}
	return Table{}, explainMissingHeader(g, names, err)
}

// readRuns reads the table below a header, once for each setup whose peaks it has.
func readRuns(g *table.Grid, h header, o Options) (Table, error) {
	if err := cmp.Or(h.hasAll(o.Columns), h.checkOneLength()); err != nil {
		return Table{}, err
	}
	all := Table{unusedSettings: map[int][]string{}}
	variants, places := h.splitVariants(), map[string]int{}
	for _, one := range variants {
		runs, err := readRows(g, one, o)
		if err != nil || len(variants) == 1 {
			return runs, err
		}
		placeOf := make([]int, len(runs.Groups))
		for i, group := range runs.Groups { // columns that differ only in their batch share a group
			key := fmt.Sprintf("%#v", group)
			if _, known := places[key]; !known {
				places[key], all.Groups = len(all.Groups), append(all.Groups, group)
			}
			placeOf[i] = places[key]
			all.unusedSettings[placeOf[i]] = runs.unusedSettings[i]
		}
		for _, row := range runs.Rows {
			row.Group = placeOf[row.Group]
			all.Rows = append(all.Rows, row)
		}
		all.JSON = runs.JSON
		all.Taken, all.Notes = lists.AddNew(all.Taken, runs.Taken...), lists.AddNew(all.Notes, runs.Notes...)
	}
	return all, nil
}

func readRows(g *table.Grid, h header, o Options) (Table, error) {
	h, settings := h.withTextColumns(g)
	r, err := newRowReader(g, h, o)
	if err != nil {
		return Table{}, err
	}
	runs, bad := Table{JSON: g.JSON, Rows: make([]Row, 0, g.Len())}, g.Bad
	mixed := mixture{first: map[[3]int]seenRun{}}
	unusedValues := newUnusedColumns(h)
	var errorCells []string
	var sizeless []int
	otherTables, err := h.each(g, func(line int, cells []string, problem string) {
		var row Row
		if problem == "" {
			row, problem = r.row(cells)
		}
		if problem != "" {
			bad.Add(line, "%s", problem)
			return
		}
		if row.lacksSize {
			sizeless = append(sizeless, line)
			return
		}
		row.Line = line
		mixed.see(h, row, cells)
		unusedValues.see(row, cells)
		errorCells = append(errorCells, h.listErrorCells(line, cells)...)
		runs.Rows = append(runs.Rows, row)
	})
	if err != nil {
		return Table{}, err
	}
	if len(runs.Rows) == 0 && len(sizeless) > 0 {
		bad.Add(sizeless[0], "this run failed and has no size, and there is no other run to fit")
	}
	if bad.Any() {
		return Table{}, &Problems{bad}
	}
	runs.Groups, runs.Notes = r.all, r.notes()
	runs.totalFlags = h.findTotalFlags()
	runs.unusedSettings = unusedValues.listSettings()
	if taken := slices.Concat(h.taken(), settings, r.taken); len(taken) > 0 {
		runs.Taken = append(runs.Taken, "taken: "+strings.Join(taken, ", "))
	}
	if len(r.idle) > 0 {
		runs.Taken = append(runs.Taken, "not used: "+listed(r.idle))
	}
	status, _ := h.of(outcome)
	runs.Taken = slices.Concat(runs.Taken, r.statuses.resolve(status.name, runs.Rows),
		noteSizeless(sizeless), noteErrorCells(errorCells), h.noteCommentedRuns(g), h.noteOtherTables(g, otherTables))
	if runs.Taken = append(runs.Taken, g.Notes...); mixed.note != "" {
		runs.Taken = append(runs.Taken, mixed.note)
	}
	return runs, nil
}

// Problems are sentences about wrong lines.
type Problems struct{ lines table.Problems }

// Error lists the lines, each on one of its own.
func (p *Problems) Error() string { return p.lines.Error() }

// Text returns a file's content as table.Text does.
func Text(data []byte) (string, error) { return table.Text(data) }

// EachSheet calls do with every filled sheet of an .xlsx file, as CSV with tabs.
func EachSheet(data []byte, do func(name, text string)) error { return table.EachSheet(data, do) }
