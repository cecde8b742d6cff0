package suspicion

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func reportAt(length int, outcome jobreport.Outcome) jobreport.Report {
	question := jobreport.Question{Workload: "fold", SeqLen: length, Batch: 1}
	return jobreport.Report{Question: question, Cap: 2, Peak: 1, Outcome: outcome, Host: fmt.Sprint("node-", length)}
}

func TestPassingJobsCannotCrowdOutAFailure(t *testing.T) {
	var in Inbox
	for length := range 10 * maxWaiting {
		in.Add(reportAt(length, jobreport.Passed), "many", time.Time{})
	}
	for i := range 100 {
		in.Add(reportAt(1, jobreport.OutOfMemory), fmt.Sprint("token-", i), time.Time{})
	}
	if in.Len() != maxWaiting+1 {
		t.Errorf("%d are waiting", in.Len())
	}
	first, _ := in.Take()
	if first.Outcome != jobreport.OutOfMemory || first.Count != 100 || len(first.Tokens) != maxNames {
		t.Errorf("the first is %+v", first)
	}
}

func TestOnlyTheLatestFullCardsAreStored(t *testing.T) {
	view := registry.View{Suspicions: map[registry.SuspicionID]*registry.Suspicion{}}
	for second := range 2 * maxHosts {
		var in Inbox
		in.Add(reportAt(second, jobreport.CardFull), "", time.Unix(int64(second), 0))
		reports, _ := in.Take()
		s, _ := Judge(view, reports, nil)
		update := Unsaved{s.ID: s}.Save(view)
		for _, put := range update.Put {
			view.Suspicions[put.ID] = &put
		}
		for _, id := range update.Forget {
			delete(view.Suspicions, id)
		}
	}
	stored := view.ListSuspicions()
	if len(stored) != maxHosts || stored[0].Hosts[0] != fmt.Sprint("node-", maxHosts) {
		t.Errorf("%d are stored, the oldest being %+v", len(stored), stored[0])
	}
}
