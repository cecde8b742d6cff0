package protocol

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// answerTimeout is how long a coordinator may take to begin its answer before it
	// is asked whether it lives, and healthTimeout how long that may take. One that is
	// busy says so at once; one that is stopped or cut off says nothing.
	answerTimeout = 2 * time.Second
	healthTimeout = 3 * time.Second
)

// ErrSilent is returned for a coordinator that accepts connections, but fails its liveness check.
var ErrSilent = errors.New("the server does not respond")

// DoUnlessSilent sends a request to the coordinator at base, and waits for as long as that still answers its liveness
// check. It calls cancel, which must end the request, and fails with ErrSilent when it does not.
func DoUnlessSilent(client *http.Client, base string, request *http.Request, cancel func()) (*http.Response, error) {
	watching, stop := context.WithCancel(request.Context())
	var watcher sync.WaitGroup
	isSilent := false
	watcher.Go(func() {
		isSilent = fallsSilent(watching, client, base)
		if isSilent {
			cancel()
		}
	})
	answer, err := client.Do(request)
	stop()
	watcher.Wait()
	if !isSilent {
		return answer, err
	}
	if err == nil {
		answer.Body.Close()
	}
	return nil, ErrSilent
}

// fallsSilent returns true once a coordinator fails its liveness check, and false when ctx ends.
func fallsSilent(ctx context.Context, client *http.Client, base string) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(answerTimeout):
		}
		if !isAlive(ctx, client, base) {
			return ctx.Err() == nil
		}
	}
}

func isAlive(ctx context.Context, client *http.Client, base string) bool {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(base, "/")+"/healthz", nil)
	if err != nil {
		return false
	}
	answer, err := client.Do(request)
	return err == nil && answer.Body.Close() == nil
}
