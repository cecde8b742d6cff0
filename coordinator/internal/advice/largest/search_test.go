package largest_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// On this card the lengths just above 767 fragment more than those around 800.
func TestTheSearchGoesPastLengthsThatFragment(t *testing.T) {
	view, err := builtin.Open()
	if err != nil {
		t.Fatal(err)
	}
	adviser := quota.Adviser{View: view, Carried: true, Index: &quota.Index{}}
	question := answer.Question{
		Subject: answer.Subject{Workload: workloads.ESMFold, ChunkSize: 64},
		Kind:    proto.QuotaDevice,
		Batch:   1, CardName: "16 GB card", CardMemory: 14908 * proto.MiB,
	}
	longest, err := adviser.FindLargest(question, 0)
	if err != nil {
		t.Fatal(err)
	}
	if longest.Value < 800 || longest.At.Quota > longest.Quota || longest.Next.Quota <= longest.Quota {
		t.Errorf("got length %d, which needs %s, and %s for the next; want 800 or more, and %s between the two",
			longest.Value, longest.At.Quota, longest.Next.Quota, longest.Quota)
	}
}
