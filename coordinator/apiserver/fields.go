package apiserver

import (
	"cmp"
	_ "embed"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

//go:embed fields.txt
var fieldsText string

// describeFields gives each field and parameter that has no doc tag its description from fields.txt.
func describeFields(h huma.API) {
	texts := map[string]string{}
	for line := range strings.Lines(fieldsText) {
		if names, text, ok := strings.Cut(line, ": "); ok && !strings.HasPrefix(line, "#") {
			for name := range strings.FieldsSeq(names) {
				texts[name] = strings.TrimSpace(text)
			}
		}
	}
	describeParameters(h, texts)
	for schemaName, schema := range h.OpenAPI().Components.Schemas.Map() {
		for name, field := range schema.Properties {
			field.Description = cmp.Or(field.Description, texts[schemaName+"."+name], texts[name])
		}
	}
}
