package apiserver_test

import (
	"encoding/json"
	"testing"
)

// A generated client returns nothing for a response without a schema, and leaves out a route whose request has none.
func TestEveryBodyHasASchema(t *testing.T) {
	type body struct {
		Content map[string]struct{ Schema json.RawMessage }
	}
	var doc struct {
		Paths map[string]map[string]struct {
			RequestBody body
			Responses   map[string]body
		}
	}
	c := newCluster(t)
	answer := c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "")
	if err := json.Unmarshal([]byte(answer.body), &doc); err != nil {
		t.Fatal(err)
	}
	if len(doc.Paths["/v1/restore"]["post"].RequestBody.Content) == 0 {
		t.Fatal("the document has no body for a restore")
	}
	check := func(name string, b body) {
		for mediaType, content := range b.Content {
			if content.Schema == nil {
				t.Errorf("%s has no schema for %s", name, mediaType)
			}
		}
	}
	for path, operations := range doc.Paths {
		for method, op := range operations {
			check("the request to "+method+" "+path, op.RequestBody)
			for status, response := range op.Responses {
				check("the response "+status+" of "+method+" "+path, response)
			}
		}
	}
}
