package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxDepth is how deep runs may lie in a document; each level is read once more.
const maxDepth = 4

// within reads the runs that an object holds. Its own fields (a card, a model) hold
// for each of them.
func (o *objects) within(texts []string, line int) error {
	if o.depth >= maxDepth {
		return errors.New("this JSON is nested too deeply: give a list of objects, one for each run")
	}
	outer := o.inherited
	o.inherited = slices.Clone(o.cells)
	for i, name := range o.Names {
		if c := o.schema.Column(name); !c.Used && len(o.cells[i]) > 64 || c.PerRow {
			o.inherited[i] = "" // a summary of the runs, or too long to repeat
		}
	}
	o.depth++
	defer func() { o.inherited, o.depth = outer, o.depth-1 }()
	for _, text := range texts {
		if err := o.stream(text, line); err != nil {
			return err
		}
	}
	return nil
}

// flatten takes known fields out of the objects in a run that has no length of its
// own: {"config": {"seq_len": 96}, "result": {"peak_mib": 900}}.
func (o *objects) flatten() error {
	for i := range len(o.cells) {
		var fields map[string]json.RawMessage
		if !strings.HasPrefix(o.cells[i], "{") || o.schema.Column(o.Names[i]).IsObject || json.Unmarshal([]byte(o.cells[i]), &fields) != nil {
			continue
		}
		o.cells[i] = ""
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if at, ok := o.at[name]; !ok && !o.schema.Column(name).Used || ok && o.cells[at] == jsonCell(fields[name]) {
				continue
			}
			at, err := o.place(name)
			if err != nil {
				return fmt.Errorf("%w: give a list of objects, one for each run (pandas: orient=\"records\")", err)
			}
			o.cells[at] = jsonCell(fields[name])
		}
	}
	return nil
}

// split reads {"columns": [...], "data": [[...]]}, as pandas and Weights & Biases
// write tables; ok is false for any other object.
func (o *objects) split(line int) (ok bool, err error) {
	var names []string
	var rows [][]json.RawMessage
	columns, hasColumns := o.at["columns"]
	data, hasData := o.at["data"]
	if !hasColumns || !hasData || json.Unmarshal([]byte(o.cells[columns]), &names) != nil || json.Unmarshal([]byte(o.cells[data]), &rows) != nil {
		return false, nil
	}
	for n, row := range rows {
		if len(row) != len(names) {
			return true, fmt.Errorf("row %d of data has %d values for %d columns", n+1, len(row), len(names))
		}
		clear(o.cells)
		o.count++
		for i, name := range names {
			at, err := o.place(name)
			if err != nil {
				return true, err
			}
			o.cells[at] = jsonCell(row[i])
		}
		o.add(line, o.cells)
	}
	return true, nil
}

// withRuns are those of an object's lists whose first element is a run, or else the
// last, in which runs may lie deeper.
func (o *objects) withRuns(lists []string) (runs []string) {
	for _, list := range lists {
		var first map[string]json.RawMessage
		if json.NewDecoder(strings.NewReader(list[1:])).Decode(&first) != nil {
			continue
		}
		if _, ok := o.schema.MatchHeader(&Grid{Names: slices.Sorted(maps.Keys(first))}); ok {
			runs = append(runs, list)
		}
	}
	if runs == nil {
		return lists[len(lists)-1:]
	}
	return runs
}
