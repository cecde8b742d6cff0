package jobspec

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

const oddHost = "gpu-04\nexport A=b\tB=c needs more"

func TestEveryFormatWithCommentsNamesTheGPUsThatItDoesNotCover(t *testing.T) {
	for _, format := range slices.DeleteFunc(Formats(), func(f string) bool { return f == ECS }) {
		r := ofCap(warnOf(warning.NotCovered, oddHost), warnOf(warning.OutOfDate, "old results"))
		if LimitsProcess(format) {
			r.QuotaKind = proto.QuotaProcess
		}
		s, err := New(r, Options{Format: format})
		if err != nil {
			t.Fatal(err)
		}
		text, _ := s.Text()
		if !strings.Contains(text, `# warning: gpu-04\nexport A=b\tB=c needs more`+"\n# warning: old results\n") {
			t.Errorf("%s:\n%s", format, text)
		}
	}
}

func TestSlurmTableWarnsInEachRowAndOnceInAll(t *testing.T) {
	table, plain := NewSlurmTable(SlurmHeader{}), NewSlurmTable(SlurmHeader{})
	for i := range 3 {
		r := ofCap(warnOf(warning.NotCovered, oddHost), warnOf(warning.OutOfDate, fmt.Sprintf("includes %d MiB", i)))
		table.AddAnswer(fmt.Sprint(i), r, Options{Format: Slurm})
		plain.AddAnswer(fmt.Sprint(i), ofCap(), Options{Format: Slurm})
	}
	if want := []string{oddHost, "includes 2 MiB"}; !slices.Equal(table.Warnings, want) {
		t.Errorf("warnings %q, want %q", table.Warnings, want)
	}
	for _, separator := range []string{"\n", "\t"} {
		if strings.Count(table.String(), separator) != strings.Count(plain.String(), separator) {
			t.Errorf("a warning changes the rows or columns:\n%s", table)
		}
	}
	if strings.Count(table.String(), "; warning: gpu-04") != 3 {
		t.Errorf("a row has no warning:\n%s", table)
	}
}

func TestSlurmTableSaysThatACapWasTooLow(t *testing.T) {
	table := NewSlurmTable(SlurmHeader{})
	note := "this cap was too low for another job"
	reported := warning.List{warning.New(warning.JobReported, note)}
	table.AddAnswer("64", ofCap(func(r *result) { *r = r.WithWarnings(reported) }), Options{Format: Slurm})
	if !strings.Contains(table.String(), "give it more with a longer length\t") || table.Warnings != nil {
		t.Errorf("with the warnings %q, the table is\n%s", table.Warnings, table)
	}
}
