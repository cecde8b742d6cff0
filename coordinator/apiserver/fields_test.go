package apiserver_test

import (
	"encoding/json"
	"regexp"
	"strings"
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

// schemaFields are the fields of each schema in the OpenAPI document.
type schemaFields map[string]struct {
	Description string
	Properties  map[string]struct {
		Deprecated  bool
		Description string
	}
}

func readSchemas(t *testing.T) schemaFields {
	t.Helper()
	c := newCluster(t)
	var doc struct {
		Components struct{ Schemas schemaFields }
	}
	answer := c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "")
	if err := json.Unmarshal([]byte(answer.body), &doc); err != nil {
		t.Fatal(err)
	}
	return doc.Components.Schemas
}

func TestAToolIsToldOfSixFields(t *testing.T) {
	schemas := readSchemas(t)
	for _, name := range []string{"Recommendation", "Coefficients"} {
		_, rest, _ := strings.Cut(schemas[name].Description, "six fields: ")
		list, _, _ := strings.Cut(rest, ".")
		fields := regexp.MustCompile(`, | and `).Split(list, -1)
		if len(fields) != 6 {
			t.Errorf("%s names %q", name, fields)
		}
		for _, field := range fields {
			if about, exists := schemas[name].Properties[field]; !exists || about.Deprecated {
				t.Errorf("%s.%s is missing or deprecated", name, field)
			}
		}
	}
}
