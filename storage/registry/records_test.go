package registry

import (
	"maps"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
)

// Any version, and the difference of any two, are what plain maps say.
func TestRecordsAreAsMaps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		versions, models := []Records{{}}, []map[Key]*Record{{}}
		pick := func() int { return rapid.IntRange(0, len(versions)-1).Draw(t, "version") }
		for range 6 {
			from := pick()
			next, model := versions[from], maps.Clone(models[from])
			first := rapid.IntRange(0, 300).Draw(t, "first")
			origin := rapid.SampledFrom([]proto.Origin{proto.OriginMeasured, proto.OriginSimulated}).Draw(t, "origin")
			for i := range rapid.IntRange(0, 300).Draw(t, "records") {
				r := &Record{Key: Key{origin, proto.CellID(strconv.Itoa(first + i))}}
				next, model[r.Key] = next.With(r), r
			}
			versions, models = append(versions, next), append(models, model)
		}
		for i, rs := range versions {
			if rs.Len() != len(models[i]) || !maps.Equal(maps.Collect(rs.All()), models[i]) {
				t.Fatalf("version %d has %d records, want %d and the same", i, rs.Len(), len(models[i]))
			}
			old := pick()
			patched := maps.Clone(models[old])
			for before, after := range rs.Since(versions[old]) {
				switch {
				case after == nil && rs.Get(before.Key) == nil:
					delete(patched, before.Key)
				case after != nil && before != after && patched[after.Key] == before && rs.Get(after.Key) == after:
					patched[after.Key] = after
				default:
					t.Fatalf("from %v to %v is no change", before, after)
				}
			}
			if !maps.Equal(patched, models[i]) {
				t.Fatalf("changes from version %d to %d are missing", old, i)
			}
		}
	})
}

// A snapshot may hold any keys, also many with one hash.
func TestRecordsWithOneHash(t *testing.T) {
	var rs Records
	for i := range 3 * leafSize {
		rs = rs.With(&Record{Key: Key{Origin: proto.Origin(strconv.Itoa(i))}})
	}
	if rs.Len() != 3*leafSize || rs.Get(Key{Origin: "7"}) == nil {
		t.Errorf("%d records, and the seventh is %v", rs.Len(), rs.Get(Key{Origin: "7"}))
	}
}
