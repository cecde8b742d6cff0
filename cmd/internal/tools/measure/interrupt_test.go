package measure

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestARunIsNotStartedAfterASignalThatCameWhileItWasPrepared(t *testing.T) {
	trace := filepath.Join(t.TempDir(), "started")
	job := Job{Command: []string{"touch", trace}, wasInterrupted: func() bool { return true }}
	_, err := job.execute(os.Environ(), t.TempDir())
	if _, missing := os.Stat(trace); !errors.Is(err, errInterrupted) || missing == nil {
		t.Errorf("the job ran, or the error is %v", err)
	}
}
