package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/joblog"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// errRecording is returned in place of a log for a snapshot or a trace file.
var errRecording = errors.New("the input is a recording")

func isRecording(head string) bool {
	viewerPage := strings.Contains(head, "<script") && strings.Contains(head, "const local_files")
	return viewerPage || strings.HasPrefix(head, "PAR1\x15") || len(head) > 1 && head[0] == 0x80 && head[1] >= 2 && head[1] <= 5
}

// readFailedDevice prefers a device that ran out of memory to the one that holds most.
func readFailedDevice(path string) (*trace.Recording, error) {
	if path == "-" {
		return nil, exitcode.Usagef("a snapshot or trace cannot be read from stdin: run fleetctl doctor FILE")
	}
	rec, err := recording.Read(path, trace.MostUsed)
	if err != nil {
		return nil, err
	}
	if event, _ := memprofile.LastRefusal(rec); event < 0 {
		for _, d := range rec.Devices {
			if d.Refused {
				return recording.Read(path, d.Index)
			}
		}
	}
	return rec, nil
}

// diagnoseRecording explains the last out-of-memory in a snapshot or trace, or else its peak.
func diagnoseRecording(ctx context.Context, path string) (diagnosis, error) {
	rec, err := readFailedDevice(path)
	if err != nil {
		return diagnosis{}, exitcode.WrongInput(err)
	}
	var d diagnosis
	file := cli.Quoted(path)
	if len(rec.Devices) > 1 {
		file += fmt.Sprint(" --device ", rec.Device)
	}
	result := analyzeIfPossible(ctx, rec)
	if result.Growth != nil {
		d.Advice = "GPU " + result.Growth.DescribeCause() + ". To stop that, " + recording.LeakRemedy + ". "
	}
	event, ended := memprofile.LastRefusal(rec)
	if handled := (result.Exact() || result.Bounds.Failed) && result.Least() > 0; event < 0 || handled {
		p := memprofile.Top(rec)
		d.addProfile(p)
		d.Kind, d.next = outcome.KindNotOOM, []string{"fleetctl trace boundary " + file}
		d.Advice += "This recording has no out-of-memory error; tensors held " + memprofile.Size(p.Bytes) + " at the peak. If the job failed, run doctor on its log."
		return d, ctx.Err()
	}
	p := memprofile.AtRefusal(rec, event)
	r := joblog.ReadRefusal(rec.Events[:event+1])
	d.Kind, d.Tried, d.Free, d.Reserved, d.Allocated = r.Kind, r.Tried, r.Free, r.Reserved, &p.Bytes
	if rec.Meta.DeviceTotal > 0 {
		d.Total = &rec.Meta.DeviceTotal
	}
	d.addProfile(p)
	if !ended {
		d.Advice += "The job went on after this error, so first check that its results are complete. "
	}
	if p.HasStacks && result.Growth.Dominates(p.Bytes) {
		d.Advice += "A smaller batch only delays the error."
		d.next = []string{"fleetctl trace top " + file}
		return d, ctx.Err()
	}
	if d.Kind == outcome.KindAtCap {
		d.Advice += "The card had room, so raise the job's cap if you can. "
	}
	d.Advice += "To need less memory, try " + strings.Join(p.Remedies(), "; ") + "."
	if b := result.Bounds; b != nil && len(b.Passes) > 0 {
		d.Advice += " " + b.DescribeSettings() + "."
	}
	if p.HasStacks {
		d.next = []string{"fleetctl trace top " + file}
	}
	d.suggestMeasuring()
	if p.HasStacks && p.BatchMatters() {
		d.next = append(d.next, joblog.VaryCommand)
	}
	return d, ctx.Err()
}

func (d *diagnosis) addProfile(p memprofile.Profile) {
	if p.HasStacks {
		d.Lines, d.Refused = p.Largest(3), p.Refused
	}
}

// analyzeIfPossible returns the zero Result for a recording that cannot be replayed,
// which still gets the rest of the diagnosis.
func analyzeIfPossible(ctx context.Context, rec *trace.Recording) recording.Result {
	stop := func() bool { return ctx.Err() != nil }
	if run, err := recording.New(rec, stop); err == nil {
		if result, err := run.Analyze(stop); err == nil {
			return result
		}
	}
	return recording.Result{}
}
