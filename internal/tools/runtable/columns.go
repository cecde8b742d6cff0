package runtable

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/proto"
)

// field is what a column is about.
type field int

const (
	nothing field = iota // a column that nobody asked for
	unused               // one that is known, and plays no part
	seqLen
	batch
	chunkSize
	environment
	// The amounts, smallest first.
	weights
	context
	loadedReserved
	allocated
	reserved
	process
	capBytes
	// What tells groups apart.
	workload
	gpu
	driver
	cuda
	torch
	param
	// How a run went.
	outcome
	refused // true where a run ran out of memory
	capKind
	retries
	// The unit of a row, in tables that list times and peaks in one column.
	rowUnit
	fields // how many there are
)

func (f field) amount() bool { return f >= weights && f <= capBytes }
func (f field) peak() bool   { return f >= allocated && f <= process }

// name is how sentences call a field.
func (f field) name() string {
	return [fields]string{seqLen: "seq_len", batch: "batch", chunkSize: "chunk_size", environment: "env", weights: "weights", context: "context",
		loadedReserved: "loaded_reserved", allocated: "peak_allocated", reserved: "peak_reserved", process: "process", capBytes: "cap",
		workload: "workload", gpu: "gpu", driver: "driver", cuda: "cuda", torch: "torch", outcome: "outcome", refused: "oom", capKind: "cap_kind",
		retries: "num_alloc_retries", rowUnit: "unit"}[f]
}

// synonyms are the names that people and tools give each field, without case, white
// space and marks. The first is ours. Of two columns for one field the one that
// stands further to the left here is taken.
var synonyms = [fields]string{
	unused:         "source phase seconds message index unnamed0 loadedallocated",
	seqLen:         "seqlen sequencelength seqlength length maxseqlen maxlength maxlen inputlength inputlen proteinlength residues nresidues numresidues aminoacids contextlength contextlen ctxlen tokens ntokens numtokens seqlens len l seq",
	batch:          "batch batchsize batchsz nbatch bs b",
	chunkSize:      "chunksize chunk trunkchunksize",
	environment:    "env environment",
	weights:        "weights weight weightsmemory modelweights",
	context:        "context cudacontext",
	loadedReserved: "loadedreserved",
	allocated:      "peakallocated maxmemoryallocated allocatedpeak peakmemoryallocated peakallocatedmemory maxallocated memoryallocated torchallocated peakalloc allocated alloc",
	reserved: "peakreserved maxmemoryreserved reservedpeak peakmemoryreserved peakreservedmemory maxreserved memoryreserved torchreserved maxmemorycached reserved cached " +
		"peak peakmemory peakmem maxmemory maxmem memorypeak mempeak memory mem",
	process: "process processpeak processmemory peakprocess memoryused usedmemory usedgpumemory memused gpumemoryused nvidiasmi peakvram maxvram vramused vram " +
		"peakgpumemory peakgpumem gpumemory gpumem gpumemused",
	capBytes: "cap",
	workload: "workload",
	gpu:      "gpu gpuname gputype gpumodel devicename device card",
	driver:   "driver driverversion nvidiadriver",
	cuda:     "cuda cudaversion",
	torch:    "torch torchversion pytorch pytorchversion",
	param:    "model engine stem trunk recycles dtype precision attention attnimplementation modelname modelid quantization quant numrecycles",
	outcome:  "outcome status result state success passed ok",
	refused:  "oom outofmemory oomed",
	capKind:  "capkind",
	retries:  "numallocretries allocretries",
	rowUnit:  "unit units metricunit",
}

// meaning is what the name of a column says.
type meaning struct {
	field field
	rank  int    // place among the synonyms
	unit  string // empty where the name has none
	vague bool   // a peak of which the name does not say what it counts
	// variant is the rest of a name like "SDPA peak memory", where several setups stand side by side.
	variant string
}

// unitBytes is what a unit stands for, 0 for none that is known. A "gb" is 1024^3
// bytes: those who write such tables divide by 1024**3, and so does nvidia-smi.
func unitBytes(unit string) int64 {
	switch strings.ToLower(unit) {
	case "bytes", "byte", "b":
		return 1
	case "kb", "kib", "k", "ki":
		return 1 << 10
	case "mb", "mib", "m", "mi", "mbs", "mo", "mio", "megabytes":
		return int64(proto.MiB)
	case "gb", "gib", "g", "gi", "gbs", "go", "gio", "gigabytes":
		return int64(proto.GiB)
	case "tb", "tib":
		return 1 << 40
	}
	return 0
}

// meaningOf reads a column's name: "Peak Reserved [GiB]", "peakReservedGB" and
// "peak_reserved_gib" are one.
func meaningOf(name string) meaning {
	outer, inner := name, ""
	if from := strings.IndexAny(name, "[("); from > 0 {
		outer, inner = name[:from], strings.Trim(name[from:], "[]() ")
	}
	if unitBytes(inner) > 0 {
		if m := lookUp(plain(outer)); m.field.amount() {
			m.unit = strings.ToLower(inner)
			return m
		}
	}
	if elsewhere.MatchString(inner) {
		return meaning{}
	}
	if inner != "" {
		if m := phrase(name); m.field.peak() { // "Memory (allocated, GB)"
			return m
		}
	}
	for _, text := range []string{plain(name), plain(outer)} {
		if m := lookUp(text); m.field != nothing {
			return m
		}
		for _, unit := range []string{"gigabytes", "megabytes", "bytes", "gib", "mib", "kib", "gb", "mb", "kb"} {
			base, ok := strings.CutSuffix(text, unit)
			if m := lookUp(strings.TrimSuffix(base, "in")); ok && (m.field.amount() || m.field == unused) {
				m.unit = unit
				return m
			}
		}
	}
	return phrase(name)
}

// elsewhere, in a name's brackets, says that its numbers are not what the name alone means.
var elsewhere = regexp.MustCompile(`(?i)%|\b(?:cpu|host|rss|free|k tokens)\b`)

// plain is a name without case, white space and marks.
func plain(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

func lookUp(name string) meaning {
	for f := unused; f < fields; f++ {
		names := strings.Fields(synonyms[f])
		if rank := slices.Index(names, name); rank >= 0 {
			// From "peak" on, the names of a reserved peak could be those of any.
			return meaning{field: f, rank: rank, vague: f == reserved && rank >= slices.Index(names, "peak")}
		}
	}
	return meaning{}
}

// IsLengthColumn reports whether a column of this name holds sequence lengths.
func IsLengthColumn(name string) bool { return meaningOf(name).field == seqLen }
