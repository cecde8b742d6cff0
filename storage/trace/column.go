package trace

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// columnSet says where a file keeps the columns of a trace.
type columnSet struct {
	action   int
	integers []intColumn
}

// intColumn is a column of whole numbers: its place in the file, whether its
// 32-bit values are unsigned, and the field of an event that it fills. A refused
// request has no address: PyTorch tells what was free instead, which tools keep as
// a column of its own. Where that leaves holes, pandas makes the numbers floats.
type intColumn struct {
	name     string
	index    int
	unsigned bool
	holes    func(*allocator.Event) bool // whether an event may lack the value
	set      func(*allocator.Event, int64)
}

func refused(e *allocator.Event) bool { return e.Action == allocator.OOM }

func anyEvent(*allocator.Event) bool { return true }

// indexes lists the columns that are read.
func (c columnSet) indexes() []int {
	return append([]int{c.action}, lists.Map(c.integers, func(column intColumn) int { return column.index })...)
}

func findColumns(schema *parquet.Schema) (columnSet, error) {
	var set columnSet
	leaf, err := findColumn(schema, "action", parquet.ByteArray)
	if err != nil {
		return set, err
	}
	set.action = leaf.ColumnIndex
	for _, column := range []intColumn{
		{name: "addr", holes: refused, set: func(e *allocator.Event, v int64) { e.Addr = uint64(v) }},
		{name: "size", set: func(e *allocator.Event, v int64) { e.Size = v }},
		{name: "stream", set: func(e *allocator.Event, v int64) { e.Stream = v }},
		{name: "time_us", set: func(e *allocator.Event, v int64) { e.TimeUS = v }},
		{name: "pool", set: func(e *allocator.Event, v int64) { e.Pool = allocator.PoolID(v) }},
		{name: "device_free", holes: anyEvent, set: func(e *allocator.Event, v int64) {
			if refused(e) {
				e.Addr = uint64(v)
			}
		}},
	} {
		leaf, err := findColumn(schema, column.name, parquet.Int64, parquet.Int32, parquet.Double)
		if optional := column.name == "time_us" || column.name == "pool" || column.name == "device_free"; optional && errors.Is(err, errNoColumn) {
			continue
		}
		if err != nil {
			return set, err
		}
		column.index = leaf.ColumnIndex
		if t := leaf.Node.Type().LogicalType(); t != nil {
			number, ok := t.Value.(*format.IntType)
			column.unsigned = ok && !number.IsSigned
		}
		set.integers = append(set.integers, column)
	}
	return set, nil
}

// errNoColumn is returned by findColumn when the file lacks the column.
var errNoColumn = errors.New("no such column")

func findColumn(schema *parquet.Schema, name string, kinds ...parquet.Kind) (parquet.LeafColumn, error) {
	leaf, ok := schema.Lookup(name)
	if !ok {
		return leaf, fmt.Errorf("column %s: %w", name, errNoColumn)
	}
	if leaf.MaxRepetitionLevel > 0 {
		return leaf, fmt.Errorf("column %s holds lists", name)
	}
	if !slices.Contains(kinds, leaf.Node.Type().Kind()) {
		return leaf, fmt.Errorf("column %s has type %s, want %s", name, leaf.Node.Type(), kinds[0])
	}
	return leaf, nil
}

var errNull = errors.New("a value is missing")

// eachPage hands over the pages of a column in all row groups, each with its first row.
// It fails unless they have a value for every row of the file.
func eachPage(file *parquet.File, column int, use func(row int, page parquet.Page) error) error {
	var rows int64
	for _, group := range file.RowGroups() {
		pages := group.ColumnChunks()[column].Pages()
		page, err := pages.ReadPage()
		for ; err == nil; page, err = pages.ReadPage() {
			first := int(rows)
			if rows += page.NumValues(); rows > file.NumRows() {
				err = fmt.Errorf("it has more than the %d values that the file declares", file.NumRows())
			} else {
				err = use(first, page)
			}
			if parquet.Release(page); err != nil {
				break
			}
		}
		if pages.Close(); !errors.Is(err, io.EOF) {
			return err
		}
	}
	if rows != file.NumRows() {
		return fmt.Errorf("it has %d values, but the file declares %d", rows, file.NumRows())
	}
	return nil
}

// readActions fills in the actions. Names are parsed once for each entry of the dictionary that writers keep for them.
func readActions(file *parquet.File, column int, events []allocator.Event) error {
	parse := func(v parquet.Value) (allocator.Action, error) {
		name := v.ByteArray()
		return allocator.ParseAction(string(name[:min(len(name), 64)]))
	}
	return eachPage(file, column, func(row int, page parquet.Page) (err error) {
		if page.NumNulls() > 0 {
			return errNull
		}
		dictionary, data := page.Dictionary(), page.Data()
		if dictionary == nil || int64(len(data.Int32())) != page.NumValues() {
			return eachValue(row, page, func(row int, v parquet.Value) error {
				if events[row].Action, err = parse(v); err != nil {
					return fmt.Errorf("event %d: %w", row, err)
				}
				return nil
			})
		}
		table := make([]allocator.Action, dictionary.Len())
		for i := range table {
			if table[i], err = parse(dictionary.Index(int32(i))); err != nil {
				return err
			}
		}
		for k, i := range data.Int32() {
			if i < 0 || int(i) >= len(table) {
				return fmt.Errorf("event %d refers to dictionary entry %d, but there are only %d", row+k, i, len(table))
			}
			events[row+k].Action = table[i]
		}
		return nil
	})
}

// readIntegers fills one field of events from a column.
func readIntegers(file *parquet.File, column intColumn, events []allocator.Event) error {
	return eachPage(file, column.index, func(row int, page parquet.Page) error {
		if data := page.Data(); page.NumNulls() == 0 && page.Dictionary() == nil && page.Type().Kind() == parquet.Int64 && int64(len(data.Int64())) == page.NumValues() {
			for k, v := range data.Int64() {
				column.set(&events[row+k], v)
			}
			return nil
		}
		return eachValue(row, page, func(row int, v parquet.Value) error {
			if v.IsNull() || v.Kind() == parquet.Double && v.Double() != v.Double() {
				if column.holes != nil && column.holes(&events[row]) {
					return nil
				}
				return errNull
			}
			n, err := column.widen(v)
			column.set(&events[row], n)
			return err
		})
	})
}

// widen is a value of an integer column as 64 bits.
func (c intColumn) widen(v parquet.Value) (int64, error) {
	switch {
	case v.Kind() == parquet.Int64:
		return v.Int64(), nil
	case v.Kind() == parquet.Double:
		f := v.Double()
		if f != math.Trunc(f) || math.Abs(f) > 1<<53 {
			return 0, fmt.Errorf("%g is not an exact integer: cast the column to integers", f)
		}
		return int64(f), nil
	case c.unsigned:
		return int64(v.Uint32()), nil
	default:
		return int64(v.Int32()), nil
	}
}

// eachValue hands over the values of a page, whatever its encoding.
func eachValue(row int, page parquet.Page, use func(row int, v parquet.Value) error) error {
	values := page.Values()
	var buf [512]parquet.Value
	for end := row + int(page.NumValues()); row < end; {
		n, err := values.ReadValues(buf[:min(len(buf), end-row)])
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if n == 0 {
			return errNull
		}
		for _, v := range buf[:n] {
			if err := use(row, v); err != nil {
				return err
			}
			row++
		}
	}
	return nil
}
