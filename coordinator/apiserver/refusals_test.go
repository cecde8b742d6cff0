package apiserver_test

import (
	"net/http"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestARefusalNamesItsRealCause(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil).URL
	refuses := func(query, words string) {
		t.Helper()
		answer := c.request("GET", server+"/v1/quota?seq_len=64"+query, "")
		answer.wantProblem(t, http.StatusNotFound, api.CodeNotCovered, words)
	}
	refuses("", "no measured sweep has run")

	tagger := cell(64, func(each *proto.Cell) { each.Workload = proto.Workload{Name: "tagger"} })
	c.addSweep("simulated", proto.OriginSimulated, tagger)
	refuses("", "has not swept workload esmfold; submit a matrix for it, or name one that it has: tagger (simulated)")
	refuses("&workload=tagger", "the simulated sweep of workload tagger has no result yet")
	c.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "simulated"}})
	refuses("&workload=tagger", "has ended without a result")

	c.certifySweep("measured", 64, 128)
	refuses("&env=OMP_NUM_THREADS=4", "has run workload esmfold with OMP_NUM_THREADS=4; add that")
	refuses("&env=OMP_NUM_THREADS=4&chunk_size=7", "chunk size 7")
}
