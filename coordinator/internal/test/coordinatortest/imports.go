package coordinatortest

import "github.com/oomfleet/oomfleet/proto"

// Importable returns coefficients that can be imported.
func Importable() proto.Coefficients {
	return proto.Coefficients{Group: proto.Group{Workload: proto.Workload{Name: "w", Params: map[string]string{"stem": "bfloat16"}}, GPU: "card", Driver: "580", Torch: "2.11", Env: map[string]string{"A": "b"}},
		QuotaKind: proto.QuotaAllocator, Origin: proto.OriginImported, Target: "reserved", Terms: []proto.Term{{Name: "BL", Value: 5, Lo: 4, Hi: 6}},
		Domain: proto.Domain{SeqLen: proto.Range{1, 9}, Batch: proto.Range{1, 1}},
		Model: []byte(`{"target":"reserved","terms":[{"name":"BL","value":5,"unit":"","lo":4,"hi":6}],"domain":{"seq_len":[1,9],"batch":[1,1]},` +
			`"components":[{"sets":[{"names":["BL"],"values":[5],"cov":[[1]],"dof":2}]}]}`)}
}
