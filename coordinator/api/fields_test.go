package api_test

import (
	"encoding/json"
	"testing"
)

func TestEveryFieldHasADescription(t *testing.T) {
	c := newCluster(t)
	var doc struct {
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Description string }
			}
		}
	}
	if err := json.Unmarshal([]byte(c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "").body), &doc); err != nil {
		t.Fatal(err)
	}
	if len(doc.Components.Schemas["Recommendation"].Properties) == 0 {
		t.Fatal("the document lacks the answer to a quota question")
	}
	for name, schema := range doc.Components.Schemas {
		for field, about := range schema.Properties {
			if about.Description == "" {
				t.Errorf("describe %s.%s in fields.txt", name, field)
			}
		}
	}
}

func TestOlderFieldsAreDeprecated(t *testing.T) {
	c := newCluster(t)
	var doc struct {
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Deprecated bool }
			}
		}
	}
	answer := c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "")
	if err := json.Unmarshal([]byte(answer.body), &doc); err != nil {
		t.Fatal(err)
	}
	for field, want := range map[[2]string]bool{
		{"Recommendation", "card_bytes"}: true, {"Recommendation", "checked"}: true, {"Coefficients", "split"}: true,
		{"Recommendation", "reserve_bytes"}: false, {"Coefficients", "trusted"}: false, {"Coefficients", "fit"}: false,
	} {
		got, exists := doc.Components.Schemas[field[0]].Properties[field[1]]
		if !exists || got.Deprecated != want {
			t.Errorf("%v: got %+v, want %v", field, got, want)
		}
	}
}
