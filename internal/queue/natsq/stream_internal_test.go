package natsq

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/queue"
)

func TestAStreamThatIsStillBeingCreatedIsWaitedFor(t *testing.T) {
	notFound := &jetstream.APIError{Code: 404, ErrorCode: jetstream.JSErrCodeStreamNotFound}
	for cause, mustWait := range map[error]bool{
		notFound:                         true,
		jetstream.ErrBucketNotFound:      true,
		jetstream.ErrJetStreamNotEnabled: false,
	} {
		err := explainCreation(fmt.Errorf("bucket: %w", cause))
		if errors.Is(err, queue.ErrNoLeader) != mustWait || Unavailable(err) != mustWait {
			t.Errorf("%v became %v", cause, err)
		}
	}
}
