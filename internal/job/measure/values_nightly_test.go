//go:build nightly && long

package measure

import "testing"

func TestEveryKindOfUseOfMadeUpValues(t *testing.T) { runValueScripts(t, false) }
