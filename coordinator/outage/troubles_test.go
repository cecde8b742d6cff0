package outage

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
)

// TestTroubleOfAnEndingTerm: what ends with its context says nothing of a part,
// and a long message is cut.
func TestTroubleOfAnEndingTerm(t *testing.T) {
	list := NewTroubles(time.Now)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	list.note(ended, apitypes.PartQueue, ended.Err())
	if got := list.List(); len(got) > 0 {
		t.Errorf("%+v", got)
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() { list.note(t.Context(), apitypes.PartPrograms, errors.New(strings.Repeat("x", 10_000))) })
	}
	wg.Wait()
	if got := list.List(); len(got) != 1 || len(got[0].Message) > troubleLimit+3 {
		t.Errorf("%+v", got)
	}
}
