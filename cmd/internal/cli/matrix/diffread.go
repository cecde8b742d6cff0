package matrix

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// diffSide is one side of a comparison; client is nil for a file.
type diffSide struct {
	diff.Side
	client *api.Client
}

// compareSides returns the report on two sides. Only the fleet has that of a miss, whose sweep is on both.
func (a *app) compareSides(ctx context.Context, sides [2]diffSide, options diff.Options) (diff.Document, error) {
	after := sides[1].Report
	isOfReport := after.Rollout.HasTrigger(registry.TriggerReport, registry.TriggerUse)
	if isOfReport && sides[1].client != nil && sides[0].Report.Matrix.ID == after.Matrix.ID {
		found, err := sides[1].client.CompareSweeps(ctx, url.Values{"after": {string(after.Matrix.ID)}})
		return found.Document, a.Explain(err)
	}
	doc, err := diff.Sweeps(sides[0].Side, sides[1].Side, options)
	if err != nil {
		return doc, exitcode.WrongInput(err)
	}
	return a.askFleet(ctx, sides, doc), nil
}

// askFleet returns the fleet's version of a comparison of its own sweeps, which has the caps and reserves that it
// hands out. In all other cases it returns doc.
func (a *app) askFleet(ctx context.Context, sides [2]diffSide, doc diff.Document) diff.Document {
	if sides[0].client == nil || sides[1].client == nil || doc.Basis.RecordingsOnly {
		return doc
	}
	question := url.Values{
		"before": {string(doc.Before.Sweep.ID)}, "before_driver": {doc.Before.Driver},
		"after": {string(doc.After.Sweep.ID)}, "after_driver": {doc.After.Driver},
		"margin_bytes": {fmt.Sprint(int64(doc.Basis.Margin))}, "confidence": {fmt.Sprint(doc.Basis.Confidence)},
		"card_bytes": {fmt.Sprint(int64(doc.Jobs.Card))},
		"before_gpu": {doc.Before.GPU}, "after_gpu": {doc.After.GPU},
	}
	found, err := sides[1].client.CompareSweeps(ctx, question)
	if err != nil {
		fmt.Fprintf(a.Err, "warning: the fleet did not give its caps and reserves: %v\n", err)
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
	client, err := a.Client()
	if err != nil {
		return side, err
	}
	return a.fleetSide(ctx, client, name)
}

func (a *app) fleetSide(ctx context.Context, client *api.Client, name string) (diffSide, error) {
	report, err := a.SweepNamed(ctx, client, name)
	return diffSide{diff.Side{Name: cmp.Or(string(report.Matrix.ID), name), Report: report}, client}, err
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
	text, path, err := a.ReadInput(path, "the sweep JSON", maxReport)
	if err != nil {
		return r, err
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
