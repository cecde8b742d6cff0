package apiserver_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestAmountsInQueries: an amount with a unit is the same question as its bytes.
func TestAmountsInQueries(t *testing.T) {
	_, client := measuredFleet(t)
	for text, want := range map[string]proto.Bytes{"80GiB": 80 * proto.GiB, "80gb": 80 * proto.GiB, "39.9+Gi": 40856 * proto.MiB} {
		if r, err := client.Replicas(t.Context(), query(t, "seq_len=64&card_memory_bytes="+text)); err != nil || r.Card != want {
			t.Errorf("%s: a card of %s, %v; want %s", text, r.Card, err, want)
		}
	}
	_, err := client.MaxSeqLen(t.Context(), query(t, "quota_bytes=one+card"))
	if err == nil || !strings.Contains(err.Error(), `quota_bytes: "one card" is not an amount of memory`) {
		t.Errorf("%v", err)
	}
}
