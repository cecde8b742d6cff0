package apiserver

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// openSet is an enumeration to which a later release may add values. The document has the known values as a schema
// of their own, and allows any other string, so that a generated client neither guesses them nor fails on a new one.
type openSet struct {
	name string
	// fields are where it occurs, and values what it has today. Commas separate both.
	fields, values string
}

func listOpenSets() []openSet {
	return []openSet{
		{"TermName", "Term.name", "BL,BL2,BL3,CL,CL2,boundary,context,fixed,modules,slack,weights,workspaces"},
		{"CheckVerdict", "Checked.verdict", "passed,missed,untested,draft"},
		{"Target", "Coefficients.target,TooLow.target", "allocated,reserved,process,cap,reserve"},
		{"SweepState", "Summary.state,SweepProgress.state,SweepReport.state", "running,settled,cancelled"},
		{"CellState", "BoundaryEntry.state,CellReport.state,Settlement.state,Recommendation.cell_state",
			"pending,running,recorded,certified,predicted,bisected,adaptive,failed,cancelled"},
		{"ComparisonVerdict", "SweepComparison.verdict,SweepVerdict.verdict", "same,changed,need more,not compared"},
		{"GPUVerdict", "GPUCheck.verdict", "good,differs,unknown"},
		{"RuleVerdict", "Rule.verdict", "passes,fails,not assured"},
		{"MissingReason", "MissingFormula.reason",
			"running,fitting,upgrade,too_few_cells,not_covered,unknown_driver,outside_domain"},
		{"ErrorCode", "Problem.code", "ambiguous,bad_backup,bad_matrix,bad_request,bad_token,forbidden,internal," +
			"method_not_allowed,no_leader,no_token,not_covered,not_empty,not_for_production,not_found,nothing_fits," +
			"outside_domain,refused,stale_token,too_many,too_old,unavailable,uncertain,unknown_driver"},
		{"ErrorCause", "Problem.cause",
			"busy,catching_up,nothing_outdated,other_team,too_slow,unknown_parameter,unknown_path"},
		{"EventKind", "Event.kind", "hello,reset,dropped,end,coefficients,boundaries,sweeps,programs"},
	}
}

// neverNull are the required lists that are empty at worst. huma takes every list for nullable.
const neverNull = "CoefficientList.coefficients,Coefficients.terms,Domain.seq_len,Domain.batch," +
	"Fit.phases,Phase.terms," +
	"CoefficientHistory.history,BoundaryList.boundaries,ProgramList.programs," +
	"Recommendation.article"

// listMainFields names the six fields of an answer that a tool needs.
func listMainFields() map[string]string {
	const rest = " Unless you ask for an estimate or another origin, trusted is true and origin is measured. " +
		"The other fields are details."
	return map[string]string{
		"Recommendation": "A quota. A tool needs six fields: reserve_bytes, allocator_cap_bytes, advice, trusted, " +
			"origin and reasons. Set aside the reserve, limit PyTorch to the cap, and load the model as " +
			"advice.loading says, if that is there." + rest,
		"Coefficients": "One piece of a formula. A tool needs six fields: domain, terms, revision, trusted, origin " +
			"and reasons. Within the domain, add up the terms." + rest,
	}
}

// refineSchemas adds to the OpenAPI document what Go's types do not say.
func refineSchemas(h huma.API) {
	schemas := h.OpenAPI().Components.Schemas.Map()
	fieldsOf := func(names string) []*huma.Schema {
		return lists.Map(strings.Split(names, ","), func(name string) *huma.Schema {
			schema, field, _ := strings.Cut(name, ".")
			return schemas[schema].Properties[field]
		})
	}
	for _, set := range listOpenSets() {
		values := lists.Map(strings.Split(set.values, ","), func(value string) any { return value })
		known := &huma.Schema{
			Type: huma.TypeString, Enum: values, Description: "The values of this release. Later ones may add others.",
		}
		known.PrecomputeMessages()
		schemas[set.name] = known
		for _, field := range fieldsOf(set.fields) {
			field.AnyOf = []*huma.Schema{{Ref: "#/components/schemas/" + set.name}, {Type: huma.TypeString}}
			field.PrecomputeMessages()
		}
	}
	for _, field := range fieldsOf(neverNull) {
		field.Nullable = false
	}
	for name, description := range listMainFields() {
		schemas[name].Description = description
	}
	for _, schema := range schemas {
		for name, field := range schema.Properties {
			if field.Type == huma.TypeArray && !slices.Contains(schema.Required, name) {
				field.Nullable = false // it is left out instead
			}
		}
	}
}

// describeParameters gives each parameter that has no doc tag its description from fields.txt.
func describeParameters(h huma.API, texts map[string]string) {
	for _, item := range h.OpenAPI().Paths {
		for _, op := range operationsOf(item) {
			for _, p := range op.Parameters {
				name := "?" + p.Name
				p.Description = cmp.Or(p.Description, texts[op.OperationID+name], texts[name], texts[p.Name])
				p.Schema.Nullable = false // a query has no null
			}
		}
	}
}

// describeWatch adds the parameters and the events of /v1/watch to the document.
func describeWatch(h huma.API) {
	op := h.OpenAPI().Paths["/v1/watch"].Get
	op.Description = "Each event is named after its kind, so an EventSource needs addEventListener and not " +
		"onmessage. Its data is an Event. The stream has no end, unless follow is false."
	for _, p := range []struct{ name, in, kind string }{
		{"since", "query", huma.TypeString},
		{"kinds", "query", huma.TypeString},
		{"follow", "query", huma.TypeBoolean},
		{"Last-Event-ID", "header", huma.TypeString},
	} {
		op.Parameters = append(op.Parameters, &huma.Param{Name: p.name, In: p.in, Schema: &huma.Schema{Type: p.kind}})
	}
	event := h.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[api.Event](), true, "Event")
	stream := op.Responses["200"].Content["text/event-stream"].Schema
	stream.Description = "Server-sent events. contentSchema describes the data of each."
	stream.Extensions = map[string]any{"contentSchema": event}
}

// describeDocument says what holds for the whole API.
func describeDocument(config *huma.Config) {
	config.Info.Description = "How much GPU memory a PyTorch job needs. Ask /v1/quota for one size, and /v1/formula " +
		"for a formula to evaluate yourself. Both refuse what is not trusted. Amounts are bytes, and lists have " +
		"no paging. Later releases may add fields, and values to enumerations. On status 503, ask another coordinator."
	config.Info.License = &huma.License{Name: "Apache-2.0", Identifier: "Apache-2.0"}
	config.Servers = []*huma.Server{{URL: "/", Description: "The coordinator that serves this document"}}
}

func unchangedResponse() map[string]*huma.Response {
	return map[string]*huma.Response{"304": {Description: "The formulas are those of the ETag in If-None-Match"}}
}

// forbidStaleCopies makes an HTTP cache ask again each time. With an ETag, that is cheap.
func forbidStaleCopies(w http.ResponseWriter) { w.Header().Set("Cache-Control", "no-cache") }
