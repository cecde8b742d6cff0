package upkeep

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestTheAgeOfARestoreCountsFromWhenItWasFirstSeen(t *testing.T) {
	const day = 24 * time.Hour
	var q restoreClock
	now, v := time.Now(), registry.View{Restored: 7}
	for _, at := range []time.Duration{0, day} {
		if d, ok := q.restoredFor(v, now.Add(at)); !ok || d != at {
			t.Errorf("after %s it is %s, %v", at, d, ok)
		}
	}
	if d, _ := q.restoredFor(registry.View{Restored: 9}, now.Add(9*day)); d != 0 {
		t.Errorf("another restore is %s old", d)
	}
	if _, ok := q.restoredFor(registry.View{}, now); ok {
		t.Error("never restored, and yet")
	}
}

// TestEveryReferenceCounts: whatever digest a record or a program may hold, the
// object of it stays. A new field that holds one fails here until it counts.
func TestEveryReferenceCounts(t *testing.T) {
	n := 0
	var record registry.Record
	var program registry.Program
	for _, into := range []any{&record, &program} {
		fillDigests(reflect.ValueOf(into).Elem(), &n, 0)
	}
	programs := map[registry.FamilyKey]*registry.Program{{}: &program}
	v := registry.View{Records: registry.Records{}.With(&record), Programs: programs}
	refers := Referred(v)
	for i := 1; i <= n; i++ {
		if !refers[proto.Digest(fmt.Sprint(i))] {
			t.Errorf("digest %d of %d is taken for garbage: %+v %+v", i, n, record, program)
		}
	}
	if n < 9 {
		t.Errorf("only %d places hold a digest", n)
	}
}

// fillDigests puts a digest of its own wherever a value can hold one.
func fillDigests(v reflect.Value, n *int, depth int) {
	if depth > 12 || !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.String:
		if v.Type() == reflect.TypeFor[proto.Digest]() {
			*n++
			v.SetString(fmt.Sprint(*n))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillDigests(v.Elem(), n, depth+1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range v.Len() {
			fillDigests(v.Index(i), n, depth+1)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type() == reflect.TypeFor[registry.Record]() && v.Type().Field(i).Name == "Earlier" && depth > 0 {
				continue // an earlier measurement has none of its own
			}
			fillDigests(v.Field(i), n, depth+1)
		}
	}
}
