//go:build nightly

package histories

import "testing"

func TestMoreRandomReportHistories(t *testing.T) { playReportHistories(t, 3, 40) }
