package api_test

import (
	"encoding/json"
	"path"
	"testing"
)

type describedSchema struct {
	Ref         string `json:"$ref"`
	Description string
	Items       *describedSchema
	Properties  map[string]describedSchema
}

// The answers that carry coefficients and boundaries are described down to their last field.
func TestFieldsOfResultsHaveDescriptions(t *testing.T) {
	c := newCluster(t)
	var doc struct {
		Components struct{ Schemas map[string]describedSchema }
	}
	if err := json.Unmarshal([]byte(c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "").body), &doc); err != nil {
		t.Fatal(err)
	}
	var check func(name string)
	check = func(name string) {
		fields := doc.Components.Schemas[name].Properties
		if len(fields) == 0 {
			t.Errorf("there is no schema %s", name)
		}
		for field, schema := range fields {
			if schema.Description == "" {
				t.Errorf("describe %s.%s in fields.txt", name, field)
			}
			if schema.Items != nil {
				schema = *schema.Items
			}
			if schema.Ref != "" {
				check(path.Base(schema.Ref))
			}
		}
	}
	for _, name := range []string{"CoefficientList", "CoefficientHistory", "ImportReply", "BoundaryList", "BoundaryHistory"} {
		check(name)
	}
}
