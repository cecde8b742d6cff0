package apiserver

import (
	"context"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
)

func (s *server) registerImport(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "import", Method: http.MethodPost, Path: "/v1/coefficients", Summary: "Import coefficients that were made elsewhere", MaxBodyBytes: maxBody},
		func(ctx context.Context, in *struct{ Body api.Import }) (*body[coordinator.ImportReply], error) {
			if s.Imports == nil {
				return nil, api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable,
					"this coordinator does not support imports")
			}
			reply, err := s.Imports.Import(ctx, in.Body.Coefficients)
			return respond(s, reply, err)
		})
	allowSplit(h.OpenAPI().Components.Schemas)
}

// allowSplit lets an import have the field split, as the exports of releases up to 0.14.0 do. It is not read, since it
// follows from the peaks.
func allowSplit(schemas huma.Registry) {
	split := reflect.StructField{Name: "Split", Type: reflect.TypeFor[map[string]any](), Tag: `hidden:"true"`}
	piece := schemas.Map()["Coefficients"]
	piece.Properties["split"] = huma.SchemaFromField(schemas, split, "")
	piece.PrecomputeMessages()
}
