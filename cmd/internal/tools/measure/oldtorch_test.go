//go:build nightly && long

package measure

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

func TestCapOnOldestTorch(t *testing.T) { checkCapIsSet(t, torchtest.Python(t, "oldest")) }
