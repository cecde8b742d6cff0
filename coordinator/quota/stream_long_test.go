//go:build long

package quota_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

func TestStream(t *testing.T) {
	a, family := carried(t)
	lengths, _ := quota.ParseLengths("60..256")
	r, err := a.ForStream(question(0, 1, anyOrigin), lengths, quota.AnyOrder)
	if err != nil {
		t.Fatal(err)
	}
	s := r.Stream
	isReplayed := r.Basis == quota.BasisStream && s.StandIns == 36 && s.Flushes != 0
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
	if again, err := a.ForStream(question(0, 1, anyOrigin), lengths, quota.AnyOrder); err != nil || !reflect.DeepEqual(again, r) {
		t.Errorf("the answer was not kept: %v", err)
	}
	if _, err := a.ForStream(question(0, 1, anyOrigin), lengths, quota.LongestFirst); err == nil {
		t.Error("another order got the kept answer")
	}
	a.Stop = nil
	sorted, err := a.ForStream(question(0, 1, anyOrigin, bare, device), lengths, quota.LongestFirst)
	if err != nil {
		t.Fatal(err)
	}
	if sorted.Quota != sorted.Boundary || sorted.Reserve >= r.Reserve || *sorted.NoRetry >= *r.NoRetry {
		t.Errorf("%+v, %v", sorted, err)
	}
	_, err = a.ForStream(question(0, 1, anyOrigin), quota.Lengths{100, 9000}, quota.AnyOrder)
	wantRefusal(t, err, quota.OutsideDomain, "not within 96 to 2560")
	// The fleet has no memory model of its own for batches.
	batched, err := a.ForStream(question(0, 2, anyOrigin), lengths, quota.AnyOrder)
	if err != nil || batched.Quota <= r.Quota || !strings.Contains(batched.Evidence[0].Detail, "built-in") {
		t.Errorf("at batch 2: %+v, %v", batched, err)
	}
}
