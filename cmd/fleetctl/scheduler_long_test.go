//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"
)

// listSchedulerQuestions returns some that the demo answers with trust. None of their sizes is one of its cells.
func listSchedulerQuestions() (questions []string) {
	const job = "workload=esmfold&gpu=H200&origin=simulated&driver=all"
	for _, size := range []string{"seq_len=160&batch=1", "seq_len=300&batch=1", "seq_len=280&batch=2"} {
		questions = append(questions,
			"/v1/quota?"+job+"&"+size,
			"/v1/formula?"+job+"&target=reserve&"+size)
	}
	return questions
}

// pollAsScheduler is part of TestTour. It asks for quotas and formulas before, during and after some work on the demo,
// and fails at the first refusal.
func pollAsScheduler(t *testing.T, work func()) {
	t.Helper()
	askAll := func() (err error) {
		for _, question := range listSchedulerQuestions() {
			err = errors.Join(err, wantAnswer(t.Context(), os.Getenv("OOMFLEET_SERVER")+question))
		}
		return err
	}
	if err := askAll(); err != nil {
		t.Fatalf("before the work: %v", err)
	}

	polling, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() {
		tick := time.Tick(250 * time.Millisecond)
		for {
			select {
			case <-tick:
			case <-polling.Done():
			}
			isLast := polling.Err() != nil
			if err := askAll(); err != nil || isLast {
				ended <- err
				return
			}
		}
	}()

	work()
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// wantAnswer returns an error unless the API answers. It gives a program that asks in this way only trusted amounts.
func wantAnswer(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // it was only read

	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is refused: %s", address, body)
	}
	return err
}
