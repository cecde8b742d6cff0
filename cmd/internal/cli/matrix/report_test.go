package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestShortTableHasOneRowWhereDriversAgree(t *testing.T) {
	cell := func(length int, driver string, mib proto.Bytes) proto.CellReport {
		return proto.CellReport{GPU: "NVIDIA H200", Driver: driver, SeqLen: length, Batch: 1,
			State: proto.CellCertified, Boundary: proto.Boundary{Boundary: mib * proto.MiB}}
	}
	r := proto.Report{Cells: []proto.CellReport{
		cell(128, "1", 100), cell(256, "1", 200), cell(384, "1", 300), cell(128, "2", 100), cell(256, "2", 202),
	}}
	var out strings.Builder
	cellTable(&out, r, false)
	want := "CELL DRIVER STATE BOUNDARY L128 B1 all certified 100 MiB L256 B1 1 certified 200 MiB " +
		"L384 B1 1 certified 300 MiB L256 B1 2 certified 202 MiB"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got\n%s", &out)
	}
}
