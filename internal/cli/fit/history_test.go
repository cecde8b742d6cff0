package fit

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheHistoryShowsParametersAndEachGroupsNewestRevisions(t *testing.T) {
	var history []api.CoefficientRevision
	for _, recycles := range []string{"1", "3"} {
		group := proto.Group{Workload: proto.Workload{Name: "esmfold", Params: map[string]string{"recycles": recycles}}}
		for i := range newestRevisions + 2 {
			history = append(history, api.CoefficientRevision{Group: group, Revision: i + 1})
		}
	}
	var short, whole strings.Builder
	writeHistory(&short, history, false)
	writeHistory(&whole, history, true)
	text := short.String()
	if strings.Count(text, "recycles=") != newestRevisions || !strings.Contains(text, "4 older") {
		t.Errorf("without --all:\n%s", text)
	}
	if text := whole.String(); strings.Count(text, "esmfold") != len(history) || strings.Contains(text, "older") {
		t.Errorf("with --all:\n%s", text)
	}
}
