package web

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/internal/tools/timeline"
)

// fineColumns is how many values the curve of allocated memory has at most, so that
// zooming shows more.
const fineColumns = 4800

// runCurve is the allocated memory of a run, which no cap or setting changes.
type runCurve struct {
	Ops  int
	Path string
	// Lines is JSON: texts that name a line, and [op, index of a text] wherever the
	// line of the highest allocation changes.
	Lines string
}

func newCurve(events []allocator.Event, ops int, requests memprofile.Requests) runCurve {
	var levels []timeline.Level
	var origins []*memprofile.Origin
	var held int64
	op, width := 0, ops/fineColumns+1
	for i, e := range events {
		switch e.Action {
		case allocator.Alloc:
			held += e.Size
		case allocator.FreeRequested:
			held -= e.Size
		default:
			continue
		}
		if last := len(levels) - 1; op%width == 0 {
			levels, origins = append(levels, timeline.Level{Op: op, Bytes: held}), append(origins, requests.At(i))
		} else if held > levels[last].Bytes {
			levels[last].Bytes, origins[last] = held, requests.At(i)
		}
		op++
	}
	texts, changes, ids := []string{}, [][2]int{}, map[memprofile.Origin]int{}
	for i, origin := range origins {
		if origin == nil {
			continue
		}
		id, known := ids[*origin]
		if !known {
			short := memprofile.Origin{Line: origin.Line.Base(), Call: origin.Call.Base()}
			id, ids[*origin], texts = len(texts), len(texts), append(texts, short.String())
		}
		if n := len(changes); n == 0 || changes[n-1][1] != id {
			changes = append(changes, [2]int{levels[i].Op, id})
		}
	}
	lines, _ := json.Marshal([]any{texts, changes}) // strings and integers always encode
	return runCurve{Ops: ops, Path: stepPath(levels, ops), Lines: string(lines)}
}

// reservedPath draws what the allocator reserved under one cap.
func reservedPath(c timeline.Course, ops int) string {
	levels := c.Levels
	if levels == nil {
		for i, bytes := range c.Reserved {
			levels = append(levels, timeline.Level{Op: i * ops / timeline.Stretches, Bytes: bytes})
		}
	}
	return stepPath(levels, c.Ended)
}

// stepPath draws levels in ops and MiB, upwards being negative. The page's script reads
// the values for hovering from it.
func stepPath(levels []timeline.Level, end int) string {
	var path strings.Builder
	path.WriteString("M0 0")
	op, height := 0, int64(0)
	for _, l := range levels {
		if next := (l.Bytes + 1<<19) >> 20; next != height {
			fmt.Fprintf(&path, "h%dv%d", l.Op-op, height-next)
			op, height = l.Op, next
		}
	}
	fmt.Fprintf(&path, "H%d", end)
	return path.String()
}
