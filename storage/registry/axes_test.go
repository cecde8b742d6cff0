package registry

import (
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestEveryAxisSeparatesCells: cells that differ in a field share neither a program
// nor a fit, unless the field is listed here. A new axis fails until it is placed.
func TestEveryAxisSeparatesCells(t *testing.T) {
	shared := []string{"SeqLen", "Batch", "QuotaKind", "Step"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[proto.Cell]()) {
		if slices.Contains(shared, field.Name) {
			continue
		}
		var one, other Record
		switch value := reflect.ValueOf(&other.Cell).Elem().FieldByIndex(field.Index).Addr().Interface().(type) {
		case *int:
			*value = 2
		case *string:
			*value = "other"
		case *map[string]string:
			*value = map[string]string{"OTHER": "1"}
		case *proto.Workload:
			value.Name = "other"
		default:
			t.Fatalf("give this test a second value for %s", field.Name)
		}
		if FamilyOf(proto.OriginMeasured, one.Cell) == FamilyOf(proto.OriginMeasured, other.Cell) {
			t.Errorf("cells that differ in %s share a program; add it to FamilyOf", field.Name)
		}
		if reflect.DeepEqual(one.Group(), other.Group()) {
			t.Errorf("cells that differ in %s are fitted together; add it to Record.Group", field.Name)
		}
	}
}
