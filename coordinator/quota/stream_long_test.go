//go:build long

package quota_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestStream(t *testing.T) {
	a, family := carried(t)
	lengths, _ := answer.ParseLengths("60..256")
	r, err := a.Answer(answer.Job{Question: question(0, 1, anyOrigin), Lengths: lengths})
	if err != nil {
		t.Fatal(err)
	}
	s := r.Stream
	isReplayed := r.Basis == answer.BasisStream && s.StandIns == 36 && s.Flushes != 0
	needsMore := s.Alone == 9214*proto.MiB && r.Boundary > s.Alone
	addsUp := r.Quota == r.Boundary+r.Margin && r.AllocatorCap == r.Quota && r.Reserve > r.Quota
	isRight := isReplayed && needsMore && addsUp
	if !isRight || !has(r.Messages(), "not run on a GPU") {
		t.Errorf("%+v, %+v", r, s)
	}
	if failed := failingNights(t, family, r, r.Quota, 5); failed > 0 {
		t.Errorf("%d of 5 other orders fail at %s", failed, r.Quota)
	}
	for limit, flushes := range map[proto.Bytes]bool{*r.NoRetry: false, *r.NoRetry - r.Step: true} {
		got, err := family.Series(1, 0).Replay(lengths[36:], allocator.SeriesOptions{Limit: int64(limit), KeepLast: true})
		if err != nil || got.Retries > 0 != flushes {
			t.Errorf("shortest first at %s: %d flushes, %v", limit, got.Retries, err)
		}
	}
	a.Stop = func() bool { return true } // no replay gets anywhere
	if again, err := a.Answer(answer.Job{Question: question(0, 1, anyOrigin), Lengths: lengths}); err != nil ||
		!reflect.DeepEqual(again, r) {
		t.Errorf("the answer was not kept: %v", err)
	}
	if _, err := a.Answer(answer.Job{Question: question(0, 1, anyOrigin), Lengths: lengths,
		Loop: answer.Loop{Order: answer.LongestFirst}}); err == nil {
		t.Error("another order got the kept answer")
	}
	a.Stop = nil
	sorted, err := a.Answer(answer.Job{Question: question(0, 1, anyOrigin, bare, device), Lengths: lengths,
		Loop: answer.Loop{Order: answer.LongestFirst}})
	if err != nil {
		t.Fatal(err)
	}
	if sorted.Quota != sorted.Boundary || sorted.Reserve >= r.Reserve || *sorted.NoRetry >= *r.NoRetry {
		t.Errorf("%+v, %v", sorted, err)
	}
	_, err = a.Answer(answer.Job{Question: question(0, 1, anyOrigin), Lengths: answer.Lengths{100, 9000}})
	wantRefusal(t, err, answer.OutsideDomain, "not within 96 to 2560")
	// The fleet has no memory model of its own for batches.
	batched, err := a.Answer(answer.Job{Question: question(0, 2, anyOrigin), Lengths: lengths})
	if err != nil || batched.Quota <= r.Quota || !strings.Contains(batched.Evidence[0].Detail, "built-in") {
		t.Errorf("at batch 2: %+v, %v", batched, err)
	}
}
