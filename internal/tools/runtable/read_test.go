package runtable

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/xuri/excelize/v2"

	"github.com/oomfleet/oomfleet/proto"
)

// plainTable is the table that the others write in their own ways: 1,234.5 MiB is
// an amount that a misread mark turns into another one.
const plainTable = "seq_len,batch,peak_allocated_mib,process_mib\n96,1,1234.5,1900\n1536,2,11000,12800\n3072,1,23000.25,25000\n"

func mustRead(t *testing.T, data string, o Options) Table {
	t.Helper()
	table, err := Read([]byte(data), o)
	if err != nil {
		t.Fatalf("%v\nof %.200q", err, data)
	}
	return table
}

// amounts are lengths, batches and peaks alone.
func amounts(table Table) (out [][4]int64) {
	for _, r := range table.Rows {
		out = append(out, [4]int64{int64(r.Point.SeqLen), int64(r.Point.Batch), r.Point.Allocated, r.Point.Process})
	}
	return out
}

func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func packed(t *testing.T, text string) string {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write([]byte(text)); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return out.String()
}

// workbook is an .xlsx file with a sheet of notes before the one with the rows.
func workbook(t *testing.T, rows [][]any) string {
	t.Helper()
	book := excelize.NewFile()
	defer book.Close()
	err := book.SetCellValue("Sheet1", "B2", "read me")
	if _, err2 := book.NewSheet("runs"); err2 != nil {
		err = err2
	}
	for i, row := range rows {
		err = errors.Join(err, book.SetSheetRow("runs", fmt.Sprintf("B%d", i+3), &row))
	}
	var out bytes.Buffer
	if err := errors.Join(err, book.Write(&out)); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestFormsAreOneTable: the same runs, as people, spreadsheets and tools write them.
func TestFormsAreOneTable(t *testing.T) {
	want := amounts(mustRead(t, plainTable, Options{}))
	if len(want) != 3 || want[0] != [4]int64{96, 1, 1234*int64(proto.MiB) + int64(proto.MiB)/2, 1900 * int64(proto.MiB)} {
		t.Fatalf("%v", want)
	}
	semicolons := "Länge;Seq Len;Batch Size;Peak allocated [MiB];Process (MiB)\r\nx;96;1;1.234,5;1.900\r\ny;1.536;2;11.000;12.800\r\nz;3.072;1;23.000,25;25.000\r\n"
	rows := `{"tokens":96,"batch_size":1,"peak_allocated_mib":1234.5,"process_mib":1900.0},
		{"tokens":1536,"batch_size":2,"peak_allocated_mib":"11000 MiB","process_mib":12.5e3,"note":NaN},
		{"tokens":3072,"batch_size":1,"peak_allocated_mib":23000.25,"process_mib":25000}`
	rows = strings.Replace(rows, "12.5e3", "12.8e3", 1)
	for name, text := range map[string]string{
		"mark":            "\ufeff" + plainTable,
		"UTF-16 LE":       inUTF16("\ufeff"+strings.ReplaceAll(plainTable, ",", "\t"), binary.LittleEndian),
		"UTF-16 BE":       inUTF16("\ufeff"+plainTable, binary.BigEndian),
		"gzip":            packed(t, plainTable),
		"old Mac":         strings.ReplaceAll(plainTable, "\n", "\r"),
		"German Excel":    semicolons,
		"in Windows-1252": strings.ReplaceAll(semicolons, "ä", "\xe4"),
		"sep=":            "sep=;\r\n" + semicolons,
		"title":           "Runs of May\n\n" + plainTable + "\n,,,\nmeasured at night\n",
		"numpy":           "# " + plainTable,
		"two files":       plainTable[:strings.Index(plainTable, "1536")] + plainTable[:strings.Index(plainTable, "96")] + plainTable[strings.Index(plainTable, "1536"):],
		"index":           strings.NewReplacer("seq", ",seq", "\n96", "\n0,96", "\n1536", "\n1,1536", "\n3072", "\n2,3072").Replace(plainTable),
		"thousands":       "Seq_Len,batch,peak_allocated_mib,process_mib\n96,1,\"1,234.5\",\"1,900\"\n\"1,536\",2,\"11,000\",\"12,800\"\n\"3,072\",1,\"23,000.25\",\"25,000\"\n",
		"spaces, quotes":  "seq_len;batch;peak_allocated_mib;process_mib\n96;1;1 234,5;1900\n1\u202f536;2;11\u00a0000;12'800\n3 072;1;23 000,25;25 000\n",
		"cells' units":    "length,bs,allocated,vram\n96,1,1234.5MiB,1900 MB\n1536,2,11000 MiB,12.5 GiB\n3072,1,23000.25 MiB,25000M\n",
		"Markdown":        "The runs:\n\n| length | batch | allocated (MiB) | nvidia-smi [MiB] |\n|---:|:--|---|---|\n| 96 | 1 | **1234.5** | 1900 |\n| 1536 | 2 | 11000 | 12800 |\n| 3072 | 1 | 23000.25 | 25000 |\n\nThat is all.\n",
		"terminal":        "   seq_len  batch  peak_allocated_mib  process_mib\n0       96      1             1234.50         1900\n1     1536      2            11000.00        12800\n2     3072      1            23000.25        25000\n",
		"array":           "[" + rows + "]",
		"in an object":    `{"when":"May","runs":[` + rows + "]}",
		"one by one":      strings.ReplaceAll(rows, "},", "}\n"),
		"pandas":          `{"seq_len":{"0":96,"1":1536,"2":3072},"batch":{"0":1,"1":2,"2":1},"peak_allocated_mib":{"0":1234.5,"1":11000.0,"2":23000.25},"process_mib":{"0":1900,"1":12800,"2":25000}}`,
		"lists":           `{"seq_len":[96,1536,3072],"batch":[1,2,1],"peak_allocated_mib":[1234.5,11000,23000.25],"process_mib":[1900,12800,25000]}`,
		"xlsx": workbook(t, [][]any{{"Runs of May"}, {}, {"tokens", "batch", "peak allocated (MiB)", "process_mib", "notes"}, {96, 1, 1234.5, 1900, "a"},
			{1536, 2, "11000", 12800}, {3072, 1, 23000.25, 25000}}),
	} {
		t.Run(name, func(t *testing.T) {
			if got := amounts(mustRead(t, text, Options{})); !reflect.DeepEqual(got, want) {
				t.Errorf("%v\nwant %v", got, want)
			}
		})
	}
}

func TestAnEncodingIsNamedWhereItMatters(t *testing.T) {
	for text, want := range map[string]string{
		inUTF16(plainTable, binary.LittleEndian):                           "UTF-16 without a byte order mark",
		"model,seq_len,peak_mib\ngr\xf6\xdfer,96,1900\n":                   "line 2: column 1: it has characters",
		"seq_len;peak_mib\n96;900\n1\xa0536;12\xa0800\n":                   "Windows-1252",
		"seq_len,peak_mib,status\n96,900,r\xe9ussi\n":                      "Windows-1252",
		"seq_len,Mem gr\xf6\xdfer (MiB),Mem kleiner (MiB)\n96,1900,1800\n": "Windows-1252",
		"seq_len,peak_reserved\n,GiB\xa0\n64,12\n":                         "Windows-1252",
		"L\xe4nge,peak_mib\n96,1900\n":                                     "Windows-1252",
	} {
		if _, err := Read([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestAmbiguousNumbersAreAsked: 1.234 is refused where nothing tells what it is,
// and the flag that decides is named.
func TestAmbiguousNumbersAreAsked(t *testing.T) {
	const table = "seq_len;batch;peak_allocated_mib\n128;1;16.179\n256;1;18.637\n"
	_, err := Read([]byte(table), Options{})
	if err == nil || !strings.Contains(err.Error(), "16.179 is ambiguous") || !strings.Contains(err.Error(), "--decimal comma") {
		t.Errorf("%v", err)
	}
	for _, c := range []struct {
		decimal byte
		text    string
		want    int64
	}{
		{'.', table, 16567}, {',', table, 16179 << 10},
		{0, table + "512;1;23.654,5\n", 16179 << 10},                                   // another cell tells
		{0, strings.ReplaceAll(table, "mib", "gib"), 16964911},                         // no card has 16 TiB
		{0, strings.ReplaceAll(table, "allocated", "reserved"), 16179 << 10},           // the allocator takes whole MiB
		{0, strings.Replace(table, "128", "1.024", 1), 16179 << 10},                    // a length is a whole number
		{0, strings.Replace(table, "18.637", "18.63", 1), 16567},                       // thousands have three digits
		{0, `[{"seq_len":128,"batch":1,"peak_allocated_mib":16.179}]`, 16567},          // JSON has no thousands
		{0, "seq_len,batch,process_mib\n128,1,\"16,179\"\n", 16179 << 10},              // a process holds more than 16 MiB
		{0, "seq_len,batch,peak_allocated\n128,1,1.6179E+10\n", 1617900 * 10000 >> 10}, // bytes, as a spreadsheet shows them
	} {
		table := mustRead(t, c.text, Options{Decimal: c.decimal})
		p := table.Rows[0].Point
		if got := max(p.Allocated, p.Reserved, p.Process) >> 10; got < c.want-1 || got > c.want+1 {
			t.Errorf("%q with %q: %d KiB, want %d", c.text, c.decimal, got, c.want)
		}
	}
}

// TestWhatIsTakenIsSaid: names that are not ours, units and marks that were found out.
func TestWhatIsTakenIsSaid(t *testing.T) {
	table := mustRead(t, "date,tokens,peak_gb,max_memory_allocated\nMay,128,18.7,\nMay,256,21.4,22000000000\n", Options{})
	want := []string{"taken: tokens as seq_len, peak_gb as what PyTorch reserved (name it peak_allocated or process if it is that), " +
		"max_memory_allocated as peak_allocated, batch 1 for every run (there is no batch column), max_memory_allocated in bytes", "not used: date"}
	if !reflect.DeepEqual(table.Taken, want) {
		t.Errorf("%q", table.Taken)
	}
	if quiet := mustRead(t, plainTable, Options{}); len(quiet.Taken) != 0 {
		t.Errorf("%q of a table in our own words", quiet.Taken)
	}
	if p := table.Rows[0].Point; p.Reserved != 20078972109 || p.Rounding != int64(proto.GiB)/20 || p.Batch != 1 {
		t.Errorf("%+v", p)
	}
}

// TestRowsThatAreNotFitted: each with its reason, none lost.
func TestRowsThatAreNotFitted(t *testing.T) {
	table := mustRead(t, `seq_len,batch,peak_reserved_gib,status,cap_kind,cap_bytes,num_alloc_retries,env,oom
1,1,2,ok,none,,0,,no
2,1,OOM,,,,,,
3,1,,CUDA out of memory,,,,,
4,1,2,timeout,,,,,
5,1,2,OK,allocator,5000000000,,,
6,1,2,passed,,,3,,
7,1,2,,,,,PYTORCH_ALLOC_CONF=per_process_memory_fraction:0.5,
8,1,n/a,Success,,,,,
9,1,2,,,,,,True
`, Options{})
	var got []Reason
	for i, r := range table.Rows {
		if got = append(got, r.LeftOut); r.Point.SeqLen != i+1 || r.Line != i+2 {
			t.Errorf("%+v", r)
		}
	}
	if want := []Reason{"", OutOfCard, OutOfCard, NotPassed, Capped, MetTheEnd, CappedEnv, WithNoPeak, OutOfCard}; !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
}

// TestStacksNeverMix: whatever column tells runs apart makes groups, and one that
// only numbers the cards of a machine does not.
func TestStacksNeverMix(t *testing.T) {
	for header, groups := range map[string]int{"torch": 2, "Driver Version": 2, "precision": 2, "cuda": 2, "gpu_name": 2, "chunk_size": 2, "gpu": 1, "remarks": 1} {
		a, b := "A1", "B2"
		if header == "chunk_size" || header == "gpu" {
			a, b = "0", "64"
		}
		table := mustRead(t, fmt.Sprintf("%s,seq_len,batch,process_gib\n%s,1,1,2\n%s,1,1,3\n%s,2,1,3\n", header, a, b, a), Options{GPU: "G"})
		if len(table.Groups) != groups || table.Rows[0].Group != table.Rows[2].Group {
			t.Errorf("%s: %+v", header, table.Groups)
		}
	}
}

// TestRefusals: one sentence for what is no table, and none of it unpacked past the
// limit.
func TestRefusals(t *testing.T) {
	bomb := packed(t, strings.Repeat("\n", Limit+1))
	book := workbook(t, [][]any{{"seq_len", "process_gib"}, {1, 2}})
	for name, c := range map[string]struct{ text, says string }{
		"nothing":        {" \n\r\n", "it is empty"},
		"no header":      {"128,1,18.7\n256,1,21.4\n", "no header that names"},
		"no peaks":       {"seq_len,batch\n1,2\n", "a column of peaks is missing"},
		"twice":          {"seq_len,batch,Batch,process_gib\n1,1,1,2\n", `column "Batch" appears twice`},
		"two tables":     {"seq_len,process_gib\n1,2\nseq_len,peak_allocated_gib\n1,2\n", "line 3: another table begins here"},
		"gzip bomb":      {bomb, "unpacks to more than 64 MiB"},
		"cut off gzip":   {bomb[:len(bomb)/2], "damaged or cut off"},
		"cut off xlsx":   {book[:len(book)/2], "damaged or cut off"},
		"old Excel":      {"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "save it as .xlsx or CSV"},
		"Parquet":        {"PAR1xxxx", "Parquet"},
		"page":           {"<html><table>", "HTML"},
		"commas in both": {"seq_len,batch,process_gib\n128,1,18,7\n", "decimal commas"},
		"both marks":     {"seq_len;process_mib\n1;1234,5\n2;1234,7\n3;1234.5\n", "another decimal mark"},
		"date":           {"seq_len,process_gib\n1,7/18/26\n", `process_gib is "7/18/26", and must be an amount`},
	} {
		if _, err := Read([]byte(c.text), Options{}); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %.300v", name, err)
		}
	}
}

// FuzzRead: whatever the bytes, runs within the bounds that the fit takes, or a
// short sentence.
func FuzzRead(f *testing.F) {
	for _, text := range []string{plainTable, "\ufeff" + strings.ReplaceAll(plainTable, ",", ";"), inUTF16("\ufeff"+plainTable, binary.BigEndian), "|seq_len|vram|\n|-|-|\n|1|2 GB|\n",
		`[{"seq_len":128,"batch":1,"peak_allocated_mib":16.179,"env":{"A":"b"}}]`, `{"seq_len":{"0":96},"process_mib":{"0":2e3}}`,
		"seq_len;process_mib\n1.024;1.234,5\n+2;NaN\n3;OOM\n", "\x1f\x8b", "PK\x03\x04"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := Read(data, Options{})
		if err != nil {
			if len(err.Error()) > 107_000 {
				t.Errorf("an error of %d bytes", len(err.Error()))
			}
			return
		}
		for _, r := range table.Rows {
			p := r.Point
			for _, v := range []int64{p.Allocated, p.Reserved, p.Process, p.Weights, p.Context, p.LoadedReserved, p.Rounding} {
				if v < 0 || v >= mostMemory {
					t.Errorf("%+v", r)
				}
			}
			if p.SeqLen < 1 || p.SeqLen > maxAxis || p.Batch < 1 || p.Batch > maxAxis || r.Group >= len(table.Groups) {
				t.Errorf("%+v", r)
			}
		}
	})
}
