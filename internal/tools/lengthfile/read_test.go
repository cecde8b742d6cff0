package lengthfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

func packed(text string) string {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	z.Write([]byte(text))
	z.Close()
	return out.String()
}

// workbook has the same table on each of these sheets, behind one with a note.
func workbook(t *testing.T, sheets ...string) string {
	t.Helper()
	book := excelize.NewFile()
	defer book.Close()
	if err := book.SetCellValue("Sheet1", "A1", "The lengths are on the next sheet"); err != nil {
		t.Fatal(err)
	}
	for _, sheet := range sheets {
		if _, err := book.NewSheet(sheet); err != nil {
			t.Fatal(err)
		}
		for i, row := range [][]any{{"Targets"}, {"Entry", "Length", "Remark"}, {"a", 1200, "long,\nslow"}, {"b", 90}} {
			if err := book.SetSheetRow(sheet, fmt.Sprint("A", i+1), &row); err != nil {
				t.Fatal(err)
			}
		}
	}
	out, err := book.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRead(t *testing.T) {
	long, short := strings.Repeat("M", 1200), strings.Repeat("K", 90)
	for _, c := range []struct{ name, text, taken string }{
		{"counts behind the lengths", "length\tcount\n1200\t3\n90\t8\n", `"length"`},
		{"five columns that are no index", "id\tstart\tend\tlen\tx\na\t2\t1201\t1200\t1\nb\t1\t90\t90\t\n", `"len"`},
		{"a first name with len in it", "selenoprotein N,1200\nb,90\n", ""},
		{"UniProt", "Entry\tProtein names\tLength\tSequence\nP1\t3\" end, long\t1200\tM\nP2\tb\t90\tK\n", `"Length"`},
		{"seqkit", "#name\tlength\tGC\na\t1200\t4\nb\t90\t5\n", `"length"`},
		{"sequences", "id,signal_length,sequence\nfull_length,20," + long + "\nb,20," + short, "sequences"},
		{"pandas", ",id,seq_len\n0,a,1200.0\n1,b,90.0\n", "seq_len"},
		{"numpy", "1.200000000000000000e+03\n9.000000000000000000e+01\n", ""},
		{"German spreadsheet", "Ziele;\r\n;\r\nName;Length (aa)\r\n;1.200\r\n#2;90\r\nTotal;1.290\r\n", "Length"},
		{"a title that speaks of lengths", "Lengths for tonight\nid,length\na,\"1,200\"\n\"b\n\nc\",90\n", `"length"`},
		{"one column, twice", "Protein length\n1,200\nProtein length\n#small\n90 aa\n", ""},
		{"a row of units", "id,length\n-,[aa]\na,1200\nb,90\n", "length"},
		{"Markdown", "| id | length |\n|---|--:|\n| a | 1200 |\n| b | 90 |\n", "length"},
		{"numbers for names", "1\t1200\n2\t90\n", "second column"},
		{"names with bars", "sp|P1|A 1200\nsp|P2|B 90\n", ""},
		{"pasted FASTA", "```\n>a\n" + long + "\u00a0\u200b\n>b\n" + short + "\n```\n", ""},
		{"packed UTF-16", packed("\xff\xfe1\x002\x000\x000\x00\n\x009\x000\x00"), ""},
		{"a column L", "L,B,peak_gib\n1200,1,20\n90,1,9\n", `"L"`},
		{"a name that tables of runs use", "Prompt Tokens;VRAM\n1200;20,5\n90;9,1\n", "Prompt Tokens"},
		{"JSON lines", "{\"seq_len\": 1200.0}\n{\"seq_len\": 90, \"batch\": 1}\n", "seq_len"},
		{"a JSON list", `{"proteins": [{"id": "a", "sequence": "` + long + `"}, {"id": "b", "sequence": "` + short + `"}]}`, "sequences"},
		{"labels like #13", "a,90\n#13,1200\n", ""},
		{"a label first", "#13\t1200\n# 14,90\n", ""},
		{"labels in a table", "#,length\n# 13,1200\n#14,90\n# old,5000\n", "line 4 as a comment"},
		{"a length that is commented out", "1200\n#5000\n90\n", "line 2 as a comment"},
		{"decimal commas", "id;length\na;1200,0\nb;90,0\n", "length"},
		{"a title above FASTA", "Targets for tonight\n\n>a\n" + long + "\n>b\n" + short, ""},
		{"a title like a header", "Protein sequences\n>a\n" + long + "\n>b\n" + short, ""},
		{"a title like a length", "Targets 2026\n>a\n" + long + "\n>b\n" + short, "line 1 as a title"},
		{"chains", ">a\n" + long[:600] + ":\n" + long[:575] + ":\n>b\nMK/VL/" + short[:36] + "\n//\n", "linker of 25"},
		{"aligned FASTA", ">a\n" + long + "\n>b\n" + short + strings.Repeat("-", 1110), "alignment"},
		{"A3M", ">a\n" + short + "\n>b\n" + short + strings.Repeat("m", 1110), "alignment"},
		{"lower case", strings.ToLower(">a\n" + long + "\n>b\n" + short), ""},
		{"xlsx", workbook(t, "May"), "Length"},
	} {
		got, err := Read(strings.NewReader(c.text))
		if err != nil || fmt.Sprint(got.Lengths) != "[90 1200]" || !strings.Contains(got.Taken, c.taken) || (got.Taken == "") != (c.taken == "") {
			t.Errorf("%s: %+v, %v", c.name, got, err)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	for _, c := range [][2]string{
		{"a\t2\t1201\t1200\t1\n", "needs a header"},
		{"{\"L\": 90}\n{\"batch\": 1}\n", "line 2"},
		{"#200\t4\n>101\nMKV\n", "alignment"},
		{"#200,90\t1,1\n>101\t102\nMKV\n", "alignment"},
		{"# STOCKHOLM 1.0\na MKV\n//\n", "alignment"},
		{"CLUSTAL W (1.83)\n", "alignment"},
		{"P1 1,200\n", "line 1"},
		{"full_length,1,200\nb,90\n", "line 1"},
		{"id,length\na,1,200\nb,90\n", "line 2: 3 cells"},
		{"id,length\na,90\nb,\n", "line 3"},
		{"id,length\nfull_length,?\nb,90\n", "line"},
		{"length\n90\n#N/A\n", "line 3"},
		{"id,sequence\na,MKV\nb,NA\n", "must be a sequence"},
		{"length\n2.000\n", "whole number"},
		{"length\n90.5\n", "whole number"},
		{"qlen,slen\n90,1200\n", "both"},
		{"sequence,size\nP69905,142\n", "must be a sequence"},
		{"id,length\na,90\n\"b,1200\n", "quotation mark"},
		{"MKVLA\n>b\nMK\n", "line 1"},
		{">A|protein|a.a3m\nMKV\n>B|protein\nMK\n", "complex"},
		{">protein|name=heavy\nMKV\n", "complex"},
		{">a\nMKV>b\nMK\n", "line break"},
		{"\x00\x00\x00\x00", "not a text file"},
		{"9\x000\x00\n\x00", "UTF-16 without a byte order mark"},
		{"90\n1\xa0200\n", "Windows-1252"},
		{">a\nMK\xa0VL\n", "Windows-1252"},
		{workbook(t, "May", "June"), `"June"`},
	} {
		if got, err := Read(strings.NewReader(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.60q: %+v, %v", c[0], got, err)
		}
	}
}

func TestEach(t *testing.T) {
	for text, want := range map[string][]Record{
		">sp|P1|ä heavy ch\xe4in\nmk/\nV*\n>\nMK\n": {{"sp|P1|ä", 1, 28, "MK:V"}, {"", 4, 2, "MK"}},
		"Entry\tLength\tSequence\nP1\t3\tMKV\n":     {{"P1", 2, 3, "MKV"}},
		"a 90\na 90\n":                              {{"a", 1, 90, ""}, {"a", 2, 90, ""}},
	} {
		var got []Record
		if _, err := Each(strings.NewReader(text), func(r Record) error { got = append(got, r); return nil }); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestAProteinThatIsToBeFoldedNeedsAReadableName(t *testing.T) {
	for text, want := range map[string]error{
		">a gr\xf6\xdfer\nMKVL\n":        nil,
		">gr\xf6\xdfer\nMKVL\n":          plaintext.ErrLetters,
		">a\nMK\xa0VL\n>b\nMKVL\n":       plaintext.ErrLetters,
		"id,sequence\ngr\xf6\xdfer,MKVL": plaintext.ErrLetters,
	} {
		_, err := EachProtein(strings.NewReader(text), func(Record, string) error { return nil })
		if !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

func TestStopSignInsideAProteinIsNoted(t *testing.T) {
	for sequence, noted := range map[string]bool{"MK*VL*": true, "MK*\nVL": true, "MK*:V*L": true, "MKVL**": false, "MK*:VL*": false} {
		if got, err := Read(strings.NewReader(">a\n" + sequence + "\n>b\nMKVLA")); err != nil || strings.Contains(got.Taken, "stop sign") != noted {
			t.Errorf("%q: %+v, %v", sequence, got, err)
		}
	}
}
