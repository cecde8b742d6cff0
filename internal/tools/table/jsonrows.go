package table

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// jsonGrid reads JSON lines, an array of objects, objects one after the other, or
// an object that holds such an array. The first row has the names of the fields.
func jsonGrid(text string, schema Schema) (*Grid, error) {
	text = withoutNaN(text)
	o := objects{Grid: Grid{JSON: true, Loose: true, Names: []string{}}, at: map[string]int{}, length: -1, schema: schema}
	first, _, _ := strings.Cut(strings.TrimLeft(text, " \t\r\n"), "\n")
	if json.Valid([]byte(first)) && first[0] == '{' {
		line := 0
		for one := range strings.Lines(text) {
			line++
			if one = Trim(one); one == "" {
				continue
			}
			if err := o.one(one, line); err != nil {
				o.Bad.Add(line, "%v", err)
			}
		}
	} else if err := o.stream(text, 1); err != nil {
		return nil, err
	}
	return &o.Grid, nil
}

// objects gathers objects whose fields differ; missing fields are empty cells.
type objects struct {
	Grid
	at     map[string]int // place of each name
	length int            // place of the lengths, -1 where no name is of them
	last   []int          // the object that had each name last, to find what is given twice
	cells  []string       // of the object that is read
	count  int
	schema Schema
	// inherited are the cells of the objects around this one, depth how many those are.
	inherited []string
	depth     int
}

// one reads a line that holds one object.
func (o *objects) one(text string, line int) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return errors.New("expected a JSON object, one for each row")
	}
	if err := o.object(d, line); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("there is more on this line than one JSON object")
	}
	return nil
}

// stream reads values one after the other, over any number of lines.
func (o *objects) stream(text string, line int) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	seen := 0
	at := func() int {
		now := int(d.InputOffset())
		line += strings.Count(text[seen:now], "\n")
		seen = now
		return line
	}
	for {
		token, err := d.Token()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("line %d: not valid JSON: %w", at(), err)
		case token == json.Delim('{'):
			if err := o.object(d, at()); err != nil {
				return fmt.Errorf("line %d: %w", at(), err)
			}
		case token != json.Delim('[') && token != json.Delim(']'):
			return fmt.Errorf("line %d: expected a JSON object, one for each row", at())
		}
	}
}

// object reads the fields of an object whose brace was read.
func (o *objects) object(d *json.Decoder, line int) error {
	clear(o.cells)
	copy(o.cells, o.inherited)
	o.count++
	var inner []string
	for d.More() {
		token, err := d.Token()
		var value json.RawMessage
		if err == nil {
			err = d.Decode(&value)
		}
		if err != nil {
			return fmt.Errorf("not valid JSON after %d characters (%w)", d.InputOffset(), err)
		}
		name, _ := token.(string) // the decoder allows no other name
		if value[0] == '[' && strings.HasPrefix(strings.TrimLeft(string(value[1:min(len(value), 64)]), " \t\r\n"), "{") {
			inner = append(inner, string(value))
			continue
		}
		at, err := o.place(name)
		if err != nil {
			return err
		}
		o.cells[at] = jsonCell(value)
	}
	if _, err := d.Token(); err != nil {
		return errors.New("the JSON object has no closing brace")
	}
	length := ""
	if o.length >= 0 {
		length = o.cells[o.length]
	}
	switch {
	case strings.HasPrefix(length, "{"), strings.HasPrefix(length, "["):
		return o.columns(line)
	case length == "":
		if ok, err := o.split(line); ok {
			return err
		}
		if err := o.flatten(); err != nil {
			return err
		}
		if inner != nil {
			return o.within(o.withRuns(inner), line)
		}
	}
	o.add(line, o.cells)
	return nil
}

// place is a name's column.
func (o *objects) place(name string) (int, error) {
	at, ok := o.at[name]
	switch {
	case ok && o.last[at] == o.count:
		return 0, fmt.Errorf("%.80s is given twice", name)
	case !ok && len(o.Names) >= maxColumns:
		return 0, fmt.Errorf("there are more than %d different fields", maxColumns)
	case !ok:
		at = len(o.Names)
		o.at[name], o.Names, o.cells, o.last = at, append(o.Names, name), append(o.cells, ""), append(o.last, 0)
		if m := o.schema.Column(name); m.IsLength && (o.length < 0 || m.Rank < o.schema.Column(o.Names[o.length]).Rank) {
			o.length = at
		}
	}
	o.last[at] = o.count
	return at, nil
}

// columns adds the rows of an object that holds a list for each column, or an
// object by row, as pandas writes by default.
func (o *objects) columns(line int) error {
	lists, most := make([][]string, len(o.cells)), 0
	for i, text := range o.cells {
		d := json.NewDecoder(strings.NewReader(text))
		if start, _ := d.Token(); start != json.Delim('{') && start != json.Delim('[') {
			continue
		}
		for d.More() {
			var value json.RawMessage
			if text[0] == '{' {
				d.Token() // the row's name
			}
			if err := d.Decode(&value); err != nil {
				return fmt.Errorf("%.80s is not a list of values: %w", o.Names[i], err)
			}
			lists[i] = append(lists[i], jsonCell(value))
		}
		most = max(most, len(lists[i]))
	}
	for row := range most {
		for i, list := range lists {
			if list == nil && !strings.HasPrefix(o.cells[i], "[") && len(o.cells[i]) <= 256 {
				continue // one value for all rows
			}
			if o.cells[i] = ""; row < len(list) {
				o.cells[i] = list[row]
			}
		}
		o.add(line, o.cells)
	}
	return nil
}

// maxColumns is more than any table has; each costs a cell in every row.
const maxColumns = 1000

// jsonCell is a value as a table shows it. A number gets an exponent, which no
// thousands have: its point is a decimal one whatever the texts beside it use.
func jsonCell(value json.RawMessage) string {
	switch {
	case string(value) == "null":
		return ""
	case value[0] == '"':
		var text string
		if json.Unmarshal(value, &text) == nil {
			return text
		}
	case bytes.ContainsRune(value, '.') && !bytes.ContainsAny(value, `eE{["`):
		return string(value) + "e0"
	}
	return string(value)
}

// withoutNaN empties what Python writes for a missing number and JSON has not.
func withoutNaN(text string) string {
	if !strings.Contains(text, "NaN") && !strings.Contains(text, "Infinity") {
		return text
	}
	out, quoted := []byte(text), false
	for i := 0; i < len(out); i++ {
		switch {
		case quoted && out[i] == '\\':
			i++
		case out[i] == '"':
			quoted = !quoted
		case quoted:
		default:
			for _, word := range []string{"NaN", "-Infinity", "Infinity"} {
				if strings.HasPrefix(text[i:], word) {
					copy(out[i:], `""`+strings.Repeat(" ", len(word)-2))
					i += len(word) - 1
					break
				}
			}
		}
	}
	return string(out)
}
