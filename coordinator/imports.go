package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Import commits coefficients that were made elsewhere, one set for each of
// their groups. They are of origin imported, and so never meet those of this
// fleet. It fails with a RefusedError, before anything was written, when one of
// them cannot be used, and likewise if another team has imported its workload.
// It also fails as Registry.Propose does; only the leader can do it.
func (c *Coordinator) Import(ctx context.Context, models []proto.Coefficients) (ImportReply, error) {
	sets := make(map[registry.GroupKey][]proto.Coefficients)
	teams := map[string]string{}
	for i, m := range models {
		if why := refuseImport(m); why != "" {
			return ImportReply{}, &RefusedError{Why: fmt.Sprintf("coefficients %d of %d: %s", i+1, len(models), why)}
		}
		if name := m.Group.Workload.Name; teams[name] == "" {
			team, err := ownership.CallerOf(ctx).ClaimImport(c.registry.View(), name)
			if err != nil {
				return ImportReply{}, err
			}
			teams[name] = team
		}
		key := registry.KeyOf(m)
		m.Revision, m.Margins, m.Checked = 0, nil, nil // of the other fleet's answer; margins and checks are in the model too
		m.Trusted = nil
		m.Reasons = nil
		m.Fit = nil
		if slices.ContainsFunc(sets[key], func(o proto.Coefficients) bool { return conflicts(o, m) }) {
			return ImportReply{}, &RefusedError{Why: fmt.Sprintf("coefficients %d of %d: the same group has two formulas for %s memory", i+1, len(models), m.Target)}
		}
		sets[key] = append(sets[key], m)
	}
	if len(sets) == 0 {
		return ImportReply{}, &RefusedError{Why: "there are no coefficients to import"}
	}
	var out ImportReply
	for _, key := range slices.SortedFunc(maps.Keys(sets), registry.GroupKey.Compare) {
		team := teams[sets[key][0].Group.Workload.Name]
		set := registry.SetCoefficients{Key: key, Models: sets[key], Evidence: []proto.TaskID{}, Team: team}
		reply, err := c.request(ctx, registry.Command{SetCoefficients: &set})
		if err != nil {
			return ImportReply{}, fmt.Errorf("import coefficients: %w", err)
		}
		group := ImportedGroup{Group: sets[key][0].Group, QuotaKind: key.QuotaKind, Changed: reply.Accepted, Targets: []string{}}
		for _, m := range sets[key] {
			group.Targets = lists.AddNew(group.Targets, m.Target)
		}
		group.Revision = revisionAt(c.registry.View(), key, reply.Index)
		out.Groups, out.Index = append(out.Groups, group), reply.Index
	}
	c.log.Info("coefficients imported", "groups", len(out.Groups), "index", out.Index)
	return out, nil
}

// conflicts reports whether two formulas of a group answer the same question.
func conflicts(a, b proto.Coefficients) bool {
	meet := func(x, y proto.Range) bool { return x[0] <= y[1] && y[0] <= x[1] }
	return a.Target == b.Target && (!a.IsLimit() || meet(a.Domain.SeqLen, b.Domain.SeqLen) && meet(a.Domain.Batch, b.Domain.Batch))
}

// revisionAt is the revision of a group's set as it stood at an index.
func revisionAt(v registry.View, key registry.GroupKey, index uint64) int {
	revision := 0
	for _, set := range v.Revisions(key) {
		if set.Index <= index {
			revision = set.Revision
		}
	}
	return revision
}

// controls names the first part of a group that holds a control character, which
// a shell or a manifest would take for something else; empty for none.
func controls(g proto.Group) string {
	for _, part := range [][2]string{{"workload", g.Workload.Name}, {"gpu", g.GPU}, {"driver", g.Driver}, {"cuda", g.CUDA}, {"torch", g.Torch},
		{"params", proto.EnvString(g.Workload.Params)}, {"env", proto.EnvString(g.Env)}} {
		if strings.ContainsFunc(part[1], func(r rune) bool { return !unicode.IsPrint(r) }) {
			return part[0]
		}
	}
	return ""
}

// refuseImport says why coefficients could not be asked afterwards.
func refuseImport(c proto.Coefficients) string {
	targets := []string{string(fit.Allocated), string(fit.Reserved), string(fit.Process), proto.TargetCap, proto.TargetReserve}
	if _, err := proto.ParseQuotaKind(string(c.QuotaKind)); err != nil {
		return err.Error()
	}
	secret := credential.Find(c.Group.Env, c.Group.Workload.Params)
	switch {
	case secret != "":
		return fmt.Sprintf("%.80q in their group looks like a credential, which others could read: remove it", secret)
	case c.Origin != proto.OriginImported:
		return fmt.Sprintf("their origin must be imported, not %.80q", c.Origin)
	case c.Group.Workload.Name == "":
		return "they name no workload"
	case controls(c.Group) != "":
		return fmt.Sprintf("their group has a control character in %s", controls(c.Group))
	case !slices.Contains(targets, c.Target):
		return fmt.Sprintf("target %.80q is not one of allocated, reserved, process, cap, reserve", c.Target)
	case len(c.Terms) == 0:
		return "they are empty (no terms): create them again with fleetctl fit runs"
	case c.Domain.SeqLen[0] < 1 || c.Domain.SeqLen[1] < c.Domain.SeqLen[0] || c.Domain.Batch[0] < 1 || c.Domain.Batch[1] < c.Domain.Batch[0]:
		return "their domain (the range of lengths and batch sizes) is empty"
	case len(c.Model) == 0 || string(c.Model) == "null":
		return "they have no model field: import the output of fit runs or coefficients export --format json"
	}
	if c.IsLimit() { // its terms are checked like those of a peak
		c.Target, c.Model = string(fit.Reserved), nil
		c.Terms = slices.Clone(c.Terms)
		if c.Terms[0].Name == fit.FixedTerm {
			c.Terms[0].Name = "weights"
		}
	}
	if _, err := formulaset.CurveOf(c); err != nil {
		return "they " + err.Error()
	}
	return ""
}
