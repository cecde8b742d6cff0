package runtable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// Some peaks of runs that passed are less than the run's need, and would pull the formula down.

// dropMissedPeaks forgets process peaks that sampling missed. A process holds all that
// PyTorch reserved, and a context that is about the same in every run.
func dropMissedPeaks(rows []Row) (notes []string) {
	var contexts []int64
	for _, r := range rows {
		if p := r.Point; r.LeftOut == "" && p.Reserved > 0 && p.Process > p.Reserved {
			contexts = append(contexts, p.Process-p.Reserved)
		}
	}
	var leastContext int64
	if slices.Sort(contexts); len(contexts) >= 3 {
		leastContext = contexts[(len(contexts)-1)/2] / 2
	}
	var lines []string
	for i, r := range rows {
		p := r.Point
		least := max(p.Allocated, p.Reserved)
		if p.Reserved > 0 {
			least += leastContext
		}
		if r.LeftOut != "" || p.Process == 0 || p.Process+2*p.Rounding+int64(proto.MiB) >= least {
			continue
		}
		rows[i].Point.Process = 0
		lines = append(lines, fmt.Sprintf("line %d (L%d B%d, %.2f GiB)", r.Line, p.SeqLen, p.Batch, inGiB(p.Process)))
	}
	if len(lines) == 0 {
		return nil
	}
	return []string{"the process peak in " + lists.JoinFirst(lines, maxExamples) + " is below what PyTorch reserved plus a CUDA context, and is not fitted: " +
		"sampling, as with nvidia-smi, can miss peaks"}
}

const (
	// nearlyFull is the share of a card from which a peak may be its limit. PyTorch empties its
	// cache when a request does not fit, so the peak stays short of the end by up to one request.
	nearlyFull = 0.9
	// usualMiss is how far a formula may miss a run without a reason.
	usualMiss = 1.05
)

// dropPeaksAtCardSize forgets reserved and process peaks that only show the card's size:
// those that nearly fill it, where the other runs predict more.
func dropPeaksAtCardSize(rows []Row, gpu string) (notes []string) {
	size := cardSize(rows, gpu)
	var full []*Row
	var others []fit.Point
	for i, r := range rows {
		switch peak := max(r.Point.Reserved, r.Point.Process); {
		case r.LeftOut != "":
		case size == 0 || float64(peak) > float64(size)/nearlyFull: // the card is larger than its name says
			return nil
		case float64(peak) >= nearlyFull*float64(size) && !r.hadNoRetries:
			full = append(full, &rows[i])
		default:
			others = append(others, r.Point)
		}
	}
	if len(full) == 0 {
		return nil
	}
	models, err := fit.Fit(others, fit.Options{})
	if err != nil || models[len(models)-1].Target == fit.Allocated {
		return []string{fmt.Sprintf("the run in line %d nearly filled the card, so its peak may be less than it needs: measure it on a larger card", full[0].Line)}
	}
	model := models[len(models)-1]
	for _, r := range full {
		p := &r.Point
		peak, expected := p.Reserved, model.Predict(p.SeqLen, p.Batch).Value
		if model.Target == fit.Process || peak == 0 {
			peak = max(peak, p.Process)
		}
		if float64(expected) <= usualMiss*float64(peak) {
			continue
		}
		if len(notes) < maxExamples {
			notes = append(notes, fmt.Sprintf("L%d B%d filled the card: its peak of %.1f GiB (line %d) shows the card's size and is not fitted; the other runs predict %.1f GiB",
				p.SeqLen, p.Batch, inGiB(peak), r.Line, inGiB(expected)))
		}
		if p.Reserved, p.Process = 0, 0; p.Allocated == 0 {
			r.LeftOut = FilledCard
		}
	}
	return notes
}

var (
	// sizeInName is the card's size as nvidia-smi prints it after the name.
	sizeInName = lazyregexp.New(`(?i)\b[0-9]{4,6} ?Mi?B\b`)
	// sizeColumn matches the plain names of columns like "memory.total [MiB]" and "gpu_total_mib".
	sizeColumn = lazyregexp.New(`^(?:(?:gpu|card|device|vram|memory|mem)+(?:total|capacity)(?:memory|mem)?|total(?:gpu|vram|memory|mem)+)(bytes|[mg]i?b)?$`)
)

// cardSize returns the memory of the card of a group's runs, or 0 if it is not known.
func cardSize(rows []Row, gpu string) int64 {
	// A "total" that changes from run to run is not the card's.
	if size := rows[0].cardSize; size > 0 && !slices.ContainsFunc(rows, func(r Row) bool { return r.cardSize != size && r.cardSize > 0 }) {
		return size
	}
	if m := sizeInName().FindStringSubmatch(gpu); m != nil {
		return readSize(m[0], "", '.')
	}
	name, _, _ := strings.Cut(gpu, ",")
	card, _ := cards.Lookup(name)
	return int64(card.Usable)
}

// findSizeColumn returns the column with the card's total memory; its place is -1 if there is none.
func (h header) findSizeColumn() column {
	for i, name := range h.names {
		if m := sizeColumn().FindStringSubmatch(plain(name)); m != nil && h.named.meaning(name).field == nothing {
			return column{at: i, name: name, meaning: meaning{unit: m[1]}}
		}
	}
	return column{at: -1}
}

// readSize returns the bytes of an amount, or 0 if the text is none.
func readSize(text, defaultUnit string, decimal byte) int64 {
	digits, unit := splitUnit(text)
	n, ok := parseNumber(digits, decimal)
	if !ok {
		return 0
	}
	return n.times(unitBytes(cmp.Or(unit, defaultUnit)))
}
