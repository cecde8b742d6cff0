package s3x_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/s3x"
)

// openAfterAnother opens a bucket that somebody else makes first. From then on, asking for it gets the given status.
func openAfterAnother(t *testing.T, status int) error {
	var isMade atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut:
			isMade.Store(true)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprint(w, "<Error><Code>BucketAlreadyExists</Code></Error>")
		case isMade.Load():
			w.WriteHeader(status)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()

	config := s3x.Config{URL: server.URL, Bucket: "traces", Region: "us-east-1", AccessKey: "a", SecretKey: "b"}
	driver, err := s3x.Open(t.Context(), config)
	if err == nil {
		driver.Close()
	}
	return err
}

func TestABucketThatAnotherCoordinatorIsMakingOpens(t *testing.T) {
	if err := openAfterAnother(t, http.StatusOK); err != nil {
		t.Error(err)
	}
}

func TestABucketOfAnotherAccountIsRefused(t *testing.T) {
	if err := openAfterAnother(t, http.StatusForbidden); !errors.Is(err, trace.ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
}
