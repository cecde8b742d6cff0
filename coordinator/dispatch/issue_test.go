package dispatch

import (
	"context"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// batchSizes notes how many tasks are published at a time.
type batchSizes struct {
	Queue
	sizes []int
}

func (q *batchSizes) Publish(_ context.Context, tasks []proto.Task) (int, error) {
	q.sizes = append(q.sizes, len(tasks))
	return len(tasks), nil
}

func TestFewTasksGoWithoutABatch(t *testing.T) {
	for tasks, want := range map[int][]int{0: nil, 4: {1, 1, 1, 1}, 5: {5}, 502: {500, 1, 1}} {
		q := &batchSizes{}
		term := (&Dispatcher{Deps: Deps{Queue: q}}).Begin()
		if err := term.publish(t.Context(), make([]proto.Task, tasks)); err != nil || !slices.Equal(q.sizes, want) {
			t.Errorf("%d tasks went as %v (%v), want %v", tasks, q.sizes, err, want)
		}
	}
}
