//go:build nightly

package natsq_test

import (
	"testing"
	"time"
)

// TestTwoThousandIdleAgents gives each agent a connection of its own, and lets several of its pulls run out.
func TestTwoThousandIdleAgents(t *testing.T) { waitInCrowd(t, 2000, 2000, 25*time.Second) }
