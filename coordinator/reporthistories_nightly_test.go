//go:build nightly

package coordinator

import "testing"

func TestMoreRandomReportHistories(t *testing.T) { playReportHistories(t, 3, 40) }
