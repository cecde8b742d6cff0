package web

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/status/health"
)

func TestEveryKindOfFindingHasWordsForItsTile(t *testing.T) {
	for _, kind := range health.Kinds() {
		if strings.Contains(headline(kind), string(kind)) {
			t.Errorf("add %s to headline", kind)
		}
	}
}
