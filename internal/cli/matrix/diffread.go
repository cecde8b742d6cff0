package matrix

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// diffSide is one side of a comparison; client is nil for a file.
type diffSide struct {
	diff.Side
	client *api.Client
}

// diffSides reads what the arguments name.
func (a *app) diffSides(ctx context.Context, args []string, f diffFlags) (sides [2]diffSide, err error) {
	switch {
	case len(args) == 1 && len(f.drivers)+len(f.torches) == 0:
		return a.rolloutSides(ctx, args[0])
	case len(args) == 1 && len(f.drivers) < 2 && len(f.torches) < 2:
		return sides, exitcode.Usagef("name two sweeps, or compare two drivers of one sweep with --driver X --driver Y")
	case len(args) == 2 && args[0] == "-" && args[1] == "-":
		return sides, exitcode.Usagef("only one side can be stdin")
	}
	for i, name := range args {
		if sides[i], err = a.diffSide(ctx, name); err != nil {
			return sides, err
		}
	}
	if len(args) == 1 {
		sides[1] = sides[0]
		if r := sides[0].Report.Rollout; r != nil && r.Verdict != nil && slices.Equal(f.torches, []string{r.Verdict.From.Torch, r.Verdict.To.Torch}) {
			return a.rolloutSides(ctx, args[0]) // each version has a sweep of its own
		}
	}
	for i := range sides {
		if len(f.drivers) > 0 {
			sides[i].Driver = f.drivers[min(i, len(f.drivers)-1)]
		}
		if len(f.torches) > 0 {
			sides[i].Torch = f.torches[i]
		}
	}
	return sides, nil
}

// rolloutSides compares a sweep with the driver that most nodes are leaving.
func (a *app) rolloutSides(ctx context.Context, name string) (sides [2]diffSide, err error) {
	after, err := a.diffSide(ctx, name)
	if err != nil {
		return sides, err
	}
	sides = [2]diffSide{after, after}
	if r := after.Report.Rollout; r != nil && r.Verdict != nil && r.Verdict.Base == after.Report.Matrix.ID { // a new torch
		sides[0].Torch, sides[1].Torch = r.Verdict.From.Torch, r.Verdict.To.Torch
		return sides, nil
	}
	var agents []proto.AgentInfo
	if after.client != nil {
		limited, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		if list, err := after.client.Agents(limited); err == nil { // else the next older driver is the base
			agents = list.Agents
		}
	}
	var several bool
	if sides[0].Driver, sides[1].Driver, several = rollout.DriversToCompare(after.Report, agents); several {
		return sides, nil
	}
	if after.client == nil {
		return sides, exitcode.Usagef("%s has one driver only: name two sweeps, the older first", name)
	}
	found, err := after.client.CompareSweeps(ctx, url.Values{"after": {after.Name}})
	if err == nil {
		sides[0].Name, sides[0].Driver = string(found.Before.Sweep.ID), found.Before.Driver
		sides[0].Report, err = after.client.Sweep(ctx, found.Before.Sweep.ID)
	}
	return sides, a.Explain(err)
}

// askFleet returns the fleet's version of a comparison of its own sweeps, which has the caps and reserves that it
// hands out. In all other cases, and from an older coordinator, it returns doc.
func (a *app) askFleet(ctx context.Context, sides [2]diffSide, doc diff.Document) diff.Document {
	if sides[0].client == nil || sides[1].client == nil || doc.Basis.RecordingsOnly {
		return doc
	}
	found, err := sides[1].client.CompareSweeps(ctx, url.Values{
		"before": {string(doc.Before.Sweep.ID)}, "before_driver": {doc.Before.Driver},
		"after": {string(doc.After.Sweep.ID)}, "after_driver": {doc.After.Driver},
		"margin_bytes": {fmt.Sprint(int64(doc.Basis.Margin))}, "confidence": {fmt.Sprint(doc.Basis.Confidence)},
		"card_bytes": {fmt.Sprint(int64(doc.Jobs.Card))},
	})
	if err != nil {
		fmt.Fprintf(a.Err, "warning: the fleet did not give its caps and reserves: %v\n", err)
	}
	if err != nil || found.Report.Conclusion == "" {
		return doc
	}
	return found.Document
}

// diffSide reads a file, or asks the fleet for a sweep.
func (a *app) diffSide(ctx context.Context, name string) (side diffSide, err error) {
	side.Name = name
	if name == "-" || looksLikeFile(name) {
		side.Report, err = a.readReport(name)
		return side, err
	}
	if side.client, err = a.Client(); err != nil {
		return side, err
	}
	side.Report, err = a.SweepNamed(ctx, side.client, name)
	side.Name = cmp.Or(string(side.Report.Matrix.ID), name)
	return side, err
}

// looksLikeFile tells files from ids and names, which have neither dots nor
// slashes; a file of such a name wins.
func looksLikeFile(name string) bool {
	if strings.ContainsAny(name, "./") {
		return true
	}
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// maxReport is more than the document of the largest sweep has.
const maxReport = 512 << 20

// readReport reads the status document of a sweep from a file.
func (a *app) readReport(path string) (r proto.Report, err error) {
	in, path, err := a.Input(path, "the sweep JSON")
	if err != nil {
		return r, err
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, maxReport))
	if err != nil {
		return r, exitcode.WrongInput(fmt.Errorf("read the sweep JSON: %w", err))
	}
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&r); err != nil {
		return r, exitcode.Usagef("%s is not sweep JSON: %w; use the output of dev --submit or matrix status with --json", path, err)
	}
	if len(r.Cells) == 0 {
		return r, exitcode.Usagef("%s holds no cells; use the output of dev --submit or matrix status with --json", path)
	}
	for _, c := range r.Cells {
		if c.SeqLen < 1 || c.Batch < 1 || c.Boundary.Boundary < 0 || c.Driver == "" {
			return r, exitcode.Usagef("%s: cell %q is invalid: it needs seq_len and batch of 1 or more, a driver, and no negative amount", path, c.ID)
		}
		_, badOrigin := proto.ParseOrigin(string(c.Origin))
		_, badKind := proto.ParseQuotaKind(string(c.QuotaKind))
		if err := cmp.Or(badOrigin, badKind); err != nil {
			return r, exitcode.Usagef("%s: cell %q: %w", path, c.ID, err)
		}
	}
	return r, nil
}
