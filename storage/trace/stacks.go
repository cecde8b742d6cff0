package trace

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// A trace with Python stacks has two more columns: the number of each event's stack
// (0 for none), and its frames as JSON in the first row that has the number. They
// are columns because the footer's size is limited, and builds that do not know
// them pass them over.
const (
	columnStackID = "python_stack_id"
	columnStack   = "python_stack"
)

// maxStackText is the most JSON of all stacks of a file, and maxOneStack of one.
// Once half is used, a new stack keeps only its lines At and From.
const (
	maxStackText = 48 << 20
	maxOneStack  = 1 << 20
)

type stackRow struct {
	pooledRow
	StackID int64  `parquet:"python_stack_id,zstd"`
	Stack   string `parquet:"python_stack,plain,zstd"`
}

// storedFrame has the keys of a frame in PyTorch's snapshots.
type storedFrame struct {
	File     string `json:"filename"`
	Line     int64  `json:"line"`
	Function string `json:"name"`
}

// stackWriter numbers the stacks of a file.
type stackWriter struct {
	ids     map[*snapshot.Site]int64
	written int
}

// add returns the number of a stack, and the first time also its frames.
func (w *stackWriter) add(site *snapshot.Site) (id int64, text string) {
	id, known := w.ids[site]
	if known || site == nil {
		return id, ""
	}
	frames := site.Frames()
	text = encodeFrames(frames)
	if len(text) > maxOneStack || w.written > maxStackText/2 {
		text = encodeFrames(slices.DeleteFunc(frames, func(f snapshot.Frame) bool { return f.Short() != site.At && f.Short() != site.From }))
	}
	if len(text) > maxOneStack || w.written+len(text) > maxStackText {
		w.ids[site] = 0
		return 0, ""
	}
	id = int64(len(w.ids) + 1)
	w.ids[site], w.written = id, w.written+len(text)
	return id, text
}

func encodeFrames(frames []snapshot.Frame) string {
	stored := make([]storedFrame, len(frames))
	for i, f := range frames {
		stored[i] = storedFrame(f)
	}
	text, _ := json.Marshal(stored) // strings and integers always encode
	return string(text)
}

// decodeSites returns the stack of each event of a trace file, nil for a file
// without stacks. It fails as Decode does.
func decodeSites(r io.ReaderAt, size int64) (sites []*snapshot.Site, err error) {
	defer refuse(&err, func() { sites = nil })
	file, err := openParquet(r, size)
	if err != nil {
		return nil, err
	}
	ids, noIDs := findColumn(file.Schema(), columnStackID, parquet.Int64, parquet.Int32)
	texts, noTexts := findColumn(file.Schema(), columnStack, parquet.ByteArray)
	if noIDs != nil || noTexts != nil {
		return nil, nil
	}
	if file, err = prepare(file, weight{columns: []int{ids.ColumnIndex, texts.ColumnIndex}, spare: maxStackText}, r, size); err != nil {
		return nil, err
	}
	if sites, err = readStacks(file, texts.ColumnIndex); err != nil {
		return nil, fmt.Errorf("column %s: %w", columnStack, err)
	}
	byID := map[int64]*snapshot.Site{}
	err = eachRow(file, ids.ColumnIndex, func(row int, v parquet.Value) error {
		if sites[row] != nil {
			byID[v.Int64()] = sites[row]
		} else if v.Int64() != 0 {
			sites[row] = byID[v.Int64()]
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("column %s: %w", columnStackID, err)
	}
	return sites, nil
}

// readStacks returns a site for each row that has frames.
func readStacks(file *parquet.File, column int) ([]*snapshot.Site, error) {
	sites := make([]*snapshot.Site, file.NumRows())
	table, total := snapshot.NewStackTable(), 0
	return sites, eachRow(file, column, func(row int, v parquet.Value) error {
		text := v.ByteArray()
		if len(text) == 0 {
			return nil
		}
		if total += len(text); total > maxStackText || len(text) > maxOneStack {
			return fmt.Errorf("the stacks exceed the limit of %d MiB each and %d MiB in all", maxOneStack>>20, maxStackText>>20)
		}
		var stored []storedFrame
		if err := json.Unmarshal(text, &stored); err != nil {
			return fmt.Errorf("event %d: %w", row, err)
		}
		sites[row] = table.Add(lists.Map(stored, func(f storedFrame) snapshot.Frame { return snapshot.Frame(f) }))
		return nil
	})
}

// eachRow hands over the values of a column in all row groups.
func eachRow(file *parquet.File, column int, use func(int, parquet.Value) error) error {
	return eachPage(file, column, func(row int, page parquet.Page) error { return eachValue(row, page, use) })
}
