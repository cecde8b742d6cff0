//go:build long

package coordinator

import (
	"fmt"
	"testing"
)

func TestSomeRandomMatrices(t *testing.T) {
	for _, seed := range []uint64{1, 3} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRandomMatrices(t, seed) })
	}
}
