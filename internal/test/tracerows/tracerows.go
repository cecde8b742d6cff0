// Package tracerows reads recorded traces for the tests of caching and family. They cannot use the product's
// codec, storage/trace, because it imports the packages that they test.
package tracerows

import (
	"io"
	"os"
	"sync"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// Row is one event of a trace.
type Row struct {
	Action       string
	Addr         uint64
	Size, Stream int64
}

// decoded holds the rows of each file by its path, since many tests read the same files.
var decoded sync.Map

// Read returns the rows of a Parquet file. The caller must not change them.
func Read(t testing.TB, path string) []Row {
	t.Helper()
	rows, known := decoded.Load(path)
	if !known {
		rows = decode(t, path)
		decoded.Store(path, rows)
	}
	return rows.([]Row)
}

func decode(t testing.TB, path string) []Row {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r := parquet.NewReader(f)
	defer r.Close() //nolint:errcheck // it was only read
	column := map[string]int{}
	for i, c := range r.Schema().Columns() {
		column[c[0]] = i
	}
	out := make([]Row, 0, r.NumRows())
	rows := make([]parquet.Row, 1024)
	for {
		n, err := r.ReadRows(rows)
		for _, row := range rows[:n] {
			out = append(out, Row{
				Action: row[column["action"]].String(), Addr: row[column["addr"]].Uint64(),
				Size: row[column["size"]].Int64(), Stream: row[column["stream"]].Int64(),
			})
		}
		if err == io.EOF {
			return out
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
