//go:build nightly && long

package raftnode

import "testing"

func TestLossyNetworkWithManySeeds(t *testing.T) { runLossySeeds(t, 200) }
