package registry

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/wiretest"
	"github.com/oomfleet/oomfleet/proto"
)

// groupKey writes the fields by hand, so this fails for a new one that it lacks.
func TestAGroupsKeyIsItsJSON(t *testing.T) {
	for _, g := range []proto.Group{wiretest.Full[proto.Group](wiretest.Words{}), {Env: map[string]string{}}} {
		if got := groupKey(proto.OriginMeasured, proto.QuotaAllocator, g).Group; got != canonical(g) {
			t.Errorf("the key is %s, want %s", got, canonical(g))
		}
	}
}

func TestAFamilysKeyIsTheOneThatIsStored(t *testing.T) {
	c := proto.Cell{Workload: proto.Workload{Name: "a:b", Params: map[string]string{"p": "<"}}, GPU: "g", Driver: "1",
		Batch: 2, Torch: "2.11", CUDA: "13", Env: map[string]string{"A": "1", "PYTORCH_ALLOC_CONF": "x"}}
	const want = `{"workload":{"name":"a:b","params":{"p":"\u003c"}},"gpu":"g","driver":"1","chunk_size":0,` +
		`"env":{"A":"1"},"batch":"2+","torch":"2.11","cuda":"13"}`
	if got := FamilyOf(proto.OriginMeasured, c).Family; got != want {
		t.Errorf("the key is %s, want %s", got, want)
	}
}
