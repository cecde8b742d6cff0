package gpu

import (
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
)

// ComputeMode says how many processes may use a card at once. The values are those of nvmlComputeMode_t.
type ComputeMode uint32

// The compute modes.
const (
	// ModeDefault allows any number of processes.
	ModeDefault ComputeMode = 0
	// ModeProhibited allows none.
	ModeProhibited ComputeMode = 2
	// ModeExclusiveProcess allows one. The clients of an MPS server count as one.
	ModeExclusiveProcess ComputeMode = 3
)

// String returns the name that nvidia-smi --compute-mode takes.
func (m ComputeMode) String() string {
	switch m {
	case ModeDefault:
		return "DEFAULT"
	case ModeProhibited:
		return "PROHIBITED"
	case ModeExclusiveProcess:
		return "EXCLUSIVE_PROCESS"
	}
	return fmt.Sprint(uint32(m))
}

// answerWithin is how long a driver that has started may take to answer.
const answerWithin = 30 * time.Second

// ComputeMode reads the card's mode, which an administrator or a scheduler may change at any time.
// A card that has no modes is in ModeDefault.
func (c *Card) ComputeMode() (ComputeMode, error) {
	if c.lib.computeMode == nil {
		return ModeDefault, nil
	}
	var mode uint32
	var s status
	if !endsWithin(answerWithin, func() { s = c.lib.computeMode(c.handle, &mode) }) {
		return ModeDefault, probe.Silent(answerWithin)
	}
	switch s {
	case statusOK:
		return ComputeMode(mode), nil
	case statusNotSupported:
		return ModeDefault, nil
	}
	return ModeDefault, fmt.Errorf("read the card's compute mode: %s", s.explain())
}
