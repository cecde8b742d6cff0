package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// repeats are the recordings that repeating sweeps still want, one at a time
// for each cell.
func repeats(v registry.View) []registry.IssueRequest {
	wanted := make(map[registry.Key]bool)
	for _, s := range v.Sweeps {
		if s.Cancelled || s.Rollout == nil || s.Rollout.Trigger == nil || s.Rollout.Trigger.Repeats == 0 || s.Rollout.Verdict != nil {
			continue
		}
		for _, id := range s.Cells {
			key := registry.Key{Origin: s.Origin, Cell: id}
			if rec := v.Records.Get(key); len(rec.Open) == 0 && s.Missing(rec) > 0 {
				wanted[key] = true
			}
		}
	}
	var out []registry.IssueRequest
	for key := range wanted {
		out = append(out, registry.IssueRequest{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: TimeoutSeconds(v.Records.Get(key).Cell), Repeat: true})
	}
	slices.SortFunc(out, func(a, b registry.IssueRequest) int {
		return cmp.Or(v.Records.Get(a.Key).Cell.Compare(v.Records.Get(b.Key).Cell), a.Key.Compare(b.Key))
	})
	return out
}
