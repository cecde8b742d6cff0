package foldplan

import (
	"archive/zip"
	"bufio"
	"embed"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"text/template"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

//go:embed scripts/fold.py scripts/*.tmpl
var scripts embed.FS

// File is one file of the plan's folder. Its name never comes from the user's input.
type File struct {
	Name  string
	Mode  fs.FileMode
	Write func(io.Writer) error
}

// Files returns the folder. The scripts come last, so that a partly written folder cannot be started.
func (p *Plan) Files() ([]File, error) {
	if err := p.input.CheckSequences(); err != nil {
		return nil, err
	}
	functions := template.FuncMap{"duration": FormatSeconds, "maxTokens": maxTokens, "minutes": slurmMinutes, "last": func(n int) int { return n - 1 }}
	templates := template.Must(template.New("").Funcs(functions).ParseFS(scripts, "scripts/*")) // they are embedded
	stems := fileStems(p.input.proteins)
	var files []File
	addFASTA := func(name string, proteins []*protein) {
		files = append(files, File{name, 0o666, func(w io.Writer) error { return p.input.writeFASTA(w, proteins, stems) }})
	}
	for _, g := range p.Groups {
		addFASTA(g.File, g.proteins)
	}
	if len(p.Unfit) > 0 {
		addFASTA("unfit.fasta", lists.Map(p.Unfit, func(u Unfit) *protein { return u.protein }))
	}
	if len(p.Skipped) > 0 {
		files = append(files, File{"skipped.csv", 0o666, p.writeSkipped})
	}
	render := func(name string) func(io.Writer) error {
		return func(w io.Writer) error { return templates.ExecuteTemplate(w, name, p) }
	}
	return append(files,
		File{"proteins.csv", 0o666, func(w io.Writer) error { return p.writeIndex(w, stems) }},
		File{"plan.json", 0o666, p.writeJSON},
		File{"README.txt", 0o666, render("README.txt.tmpl")},
		File{"fold.py", 0o777, render("fold.py")},
		File{"esm-fold.sh", 0o777, render("esm-fold.sh.tmpl")},
		File{"slurm.sh", 0o777, render("slurm.sh.tmpl")},
		File{"run.sh", 0o777, render("run.sh.tmpl")}), nil
}

// WriteZip writes the folder as a zip archive that unpacks to plan/.
func (p *Plan) WriteZip(w io.Writer, modified time.Time) error {
	files, err := p.Files()
	if err != nil {
		return err
	}
	archive := zip.NewWriter(w)
	for _, f := range files {
		header := &zip.FileHeader{Name: "plan/" + f.Name, Method: zip.Deflate, Modified: modified}
		header.SetMode(f.Mode &^ 0o022)
		out, err := archive.CreateHeader(header)
		if err == nil {
			err = f.Write(out)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", f.Name, err)
		}
	}
	return archive.Close()
}

// writeFASTA heads each record with its file stem alone: esm-fold uses the whole header as a path.
func (in *Input) writeFASTA(w io.Writer, proteins []*protein, stems []string) error {
	out := bufio.NewWriterSize(w, 64<<10)
	var sequence []byte
	for _, p := range proteins {
		sequence = slices.Grow(sequence[:0], p.size)[:p.size]
		if n, err := in.spool.ReadAt(sequence, p.offset); n < p.size {
			return fmt.Errorf("read a sequence back: %w", err)
		}
		fmt.Fprintf(out, ">%s\n%s\n", stems[p.number], sequence)
	}
	return out.Flush()
}

// writeIndex lists, in the input's order, where each protein's result will be.
func (p *Plan) writeIndex(w io.Writer, stems []string) error {
	unfit := map[*protein]string{}
	for _, u := range p.Unfit {
		unfit[u.protein] = u.DescribeCard()
	}
	out := csv.NewWriter(w)
	_ = out.Write([]string{"name", "line", "length", "file", "problem", "source"}) // out.Error reports it
	for i, one := range p.input.proteins {
		file := ""
		if unfit[one] == "" {
			file = "pdb/" + stems[i] + ".pdb"
		}
		_ = out.Write([]string{spreadsheetText(one.name), strconv.Itoa(one.line), strconv.Itoa(one.length), file, unfit[one],
			spreadsheetText(p.input.sources[one.source])}) // as above
	}
	out.Flush()
	return out.Error()
}

func (p *Plan) writeSkipped(w io.Writer) error {
	rows := [][]string{{"name", "line", "problem", "source"}}
	for _, s := range p.Skipped {
		rows = append(rows, []string{spreadsheetText(s.Name), strconv.Itoa(s.Line), spreadsheetText(s.Why), spreadsheetText(s.Source)})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

func (p *Plan) writeJSON(w io.Writer) error {
	out := json.NewEncoder(w)
	out.SetIndent("", " ")
	return out.Encode(p)
}

// maxTokens returns the largest --max-tokens-per-batch with which esm-fold cannot form a
// larger batch than the group's. It counts the characters of the records, without linkers.
func maxTokens(g Group) int {
	if g.Batch == 1 {
		return 0
	}
	shortest := slices.MinFunc(g.proteins, func(a, b *protein) int { return a.size - b.size })
	return (g.Batch+1)*shortest.size - 1
}

// slurmMinutes returns a time limit that allows for loading and for a slower card, up to a day.
func slurmMinutes(seconds float64) int { return min(24*60, 30+int(10*seconds/60)) }
