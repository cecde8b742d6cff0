package runtable

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// A column that the caller names goes before every synonym, one that is known by
// its words alone after them.
const (
	rankNamed  = -1
	rankPhrase = 1000
)

// The words that a name may consist of. One word from elsewhere ("cpu", "free",
// "output", "delta", "global") makes it the name of something else.
const (
	lengthNouns = "len length lengths seqlen tokens token residues residue res aa ctx window"
	lengthWords = lengthNouns + " seq sequence input prompt context protein query source model total max n num number no of in count size amino acids"
	batchNouns  = "batch batchsize microbatch minibatch bs bsz"
	batchWords  = batchNouns + " size sizes micro mini per device gpu train eval inference max"
	memoryNouns = "memory mem vram peak allocated alloc reserved"
	memoryWords = memoryNouns + " max maximum gpu cuda torch pytorch device process nvidia smi nvml used usage use consumption footprint required needed measured all in per by"
)

// word is one word of a name in snake case, camel case or prose.
var word = regexp.MustCompile(`[KMGT]i?Bs?\b|vRAM|PyTorch|GPU|\p{Lu}?\p{Ll}+|\p{Lu}+|\p{L}+|[0-9]+|%`)

// phrase reads a name that is no synonym by its words, in any order: "Prompt Tokens",
// "per_device_train_batch_size", "Max GPU memory allocated (MB)".
func phrase(name string) meaning {
	m := meaning{rank: rankPhrase}
	var words []string
	for _, w := range word.FindAllString(name[:min(len(name), 200)], -1) {
		if unitBytes(w) > 0 {
			m.unit = strings.ToLower(w) // the last: "allocated_bytes.all.peak (MiB)"
		} else {
			words = append(words, w)
		}
	}
	some := func(list string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return says(w, list) })
	}
	only := func(list string) bool {
		return !slices.ContainsFunc(words, func(w string) bool { return !says(w, list) })
	}
	switch {
	case m.unit == "" && some(lengthNouns) && only(lengthWords):
		m.field = seqLen
	case m.unit == "" && some(batchNouns) && only(batchWords):
		m.field = batch
	case !some(memoryNouns) || !only(memoryWords):
		return meaning{}
	case some("allocated alloc"):
		m.field = allocated
	case some("reserved"):
		m.field = reserved
	case some("vram gpu process smi nvml") && !some("torch pytorch"):
		m.field = process
	default:
		m.field, m.vague = reserved, true
	}
	return m
}

// otherMemory are words that make a name that of another amount than a run's peak.
const otherMemory = "% cpu host system ram rss disk swap free total available capacity limit cap budget saving savings saved reduction delta diff difference " +
	"increase overhead ratio percent pct weight weights model param params parameters optimizer grad gradients activation activations kv cache " +
	"bandwidth s sec token sample std stddev avg mean min before start initial idle estimated predicted theoretical"

// readVariant reads a name that is a peak's but for some words, as in "Mem eager (MB)".
func readVariant(name string) meaning {
	var known, others []string
	for _, w := range word.FindAllString(name[:min(len(name), 200)], -1) {
		switch {
		case says(w, otherMemory):
			return meaning{}
		case says(w, memoryWords) || len(w) > 1 && unitBytes(w) > 0:
			known = append(known, w)
		default:
			others = append(others, w)
		}
	}
	m := phrase(strings.Join(known, " "))
	if m.variant = strings.Join(others, "-"); !m.field.peak() || m.variant == "" {
		return meaning{}
	}
	return m
}

// named is what the caller says of the columns.
type named struct {
	// columns say what columns hold, by their plain names.
	columns map[string]meaning
	// seqLen is the length of all runs in a table that has no column for it, or 0.
	seqLen int
}

// sizeField is what every run must state: its length, or its batch if all have one length.
func (n named) sizeField() field {
	if n.seqLen > 0 {
		return batch
	}
	return seqLen
}

// readNamed reads Options.Columns and Options.SeqLen.
func readNamed(o Options) (named, error) {
	out := named{columns: map[string]meaning{}, seqLen: o.SeqLen}
	if o.SeqLen < 0 || o.SeqLen > maxAxis {
		return out, fmt.Errorf("--seq-len is %d, and must be between 1 and %d", o.SeqLen, maxAxis)
	}
	for _, pair := range o.Columns {
		role, name, _ := strings.Cut(pair, "=")
		m := meaningOf(role)
		switch role {
		case "param":
			m.field = param
		case "ignore":
			m.field = unused
		}
		if m.field == nothing || plain(name) == "" {
			return out, fmt.Errorf("--column %s is not ROLE=NAME: NAME is your column, "+
				"and ROLE is param, ignore, or a known column like seq_len, batch or process_gib", shown(pair))
		}
		m.rank = rankNamed
		out.columns[plain(name)] = m
	}
	return out, nil
}

// meaning is the caller's word on a column, or else its name's.
func (n named) meaning(name string) meaning {
	m, ok := n.columns[plain(name)]
	if !ok {
		return meaningOf(name)
	}
	for _, w := range word.FindAllString(name, -1) {
		if m.unit == "" && m.field.amount() && len(w) > 1 && unitBytes(w) > 0 {
			m.unit = strings.ToLower(w)
		}
	}
	return m
}

// hasAll refuses a column that the caller names and the table has not.
func (h header) hasAll(columns []string) error {
	for _, pair := range columns {
		_, name, _ := strings.Cut(pair, "=")
		if !slices.ContainsFunc(h.names, func(n string) bool { return plain(n) == plain(name) }) {
			return fmt.Errorf("--column names %s, but the columns are %s", shown(name), listed(h.names))
		}
	}
	return nil
}

// MatchHeader implements table.Schema.
func (n named) MatchHeader(g *table.Grid) (known int, ok bool) {
	h, err := findHeader(g, n)
	if !h.headsRows { // the names may be words of a sentence
		return countSidewaysNames(g, n), false
	}
	if err != nil {
		return max(len(h.columns), countSidewaysNames(g, n)), false
	}
	return len(h.columns), true
}

// Column implements table.Schema.
func (n named) Column(name string) table.Column {
	m := n.meaning(name)
	return table.Column{Used: m.field > unused, IsLength: m.field == n.sizeField(), Rank: m.rank,
		PerRow: m.field.peak() || m.field == outcome || m.field == refused, IsObject: m.field == environment}
}

// IsUnit implements table.Schema.
func (named) IsUnit(word string) bool { return unitBytes(word) > 0 }
