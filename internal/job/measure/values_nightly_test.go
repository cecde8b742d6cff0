//go:build long && nightly

package measure

import "testing"

func TestEveryKindOfUseOfMadeUpValues(t *testing.T) { runValueScripts(t, false) }
