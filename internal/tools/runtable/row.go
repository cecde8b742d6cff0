package runtable

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/proto"
)

// rowReader makes runs of rows.
type rowReader struct {
	header
	notation
	options   Options
	groups    map[string]int // by the texts that tell them apart
	all       []proto.Group
	taken     []string
	shared    []string // units of 1000 by name, read as 1024
	above     []string // the row before, after fillDown
	remarksAt []int
	totalAt   column // the card's memory
	countAt   int    // the column with the number of GPUs, or -1
	statuses  outcomeWords

	isJSON, isMarkdown, hasESMFoldForm bool
	// Of the row that is read:
	text     [fields]string
	ended    Reason // what its status says
	problems []string
	key      []byte
}

func newRowReader(g *table.Grid, h header, o Options) (*rowReader, error) {
	n, taken, err := learnNotation(g, h, o)
	if err != nil {
		return nil, err
	}
	return &rowReader{countAt: h.findCountColumn(), isMarkdown: g.IsHeader(h.row), remarksAt: h.remarks(), header: h, notation: n, options: o, groups: map[string]int{}, taken: taken,
		totalAt: h.findSizeColumn(), isJSON: g.JSON, hasESMFoldForm: o.Workload == "" && hasESMFoldForm(g, h)}, nil
}

func (r *rowReader) problem(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

// take says once what was taken for what.
func (r *rowReader) take(text string) { r.taken = lists.AddNew(r.taken, text) }

// row reads one row; the problem is one sentence about all that is wrong.
func (r *rowReader) row(cells []string) (row Row, problem string) {
	r.problems = r.problems[:0]
	r.fillDown(cells)
	for _, c := range r.columns {
		if err := cmp.Or(plaintext.CheckLetters(c.name), plaintext.CheckLetters(cells[c.at])); err != nil {
			return Row{}, fmt.Sprintf("column %d: %v", c.at+1, err)
		}
		r.text[c.field] = cells[c.at]
	}
	p := &row.Point
	p.SeqLen = r.length()
	p.Batch = max(1, r.batch)
	p.Chunk = r.chunk
	if _, ok := r.of(batch); ok {
		p.Batch = r.whole(batch, 1)
	}
	if !blank(r.text[chunkSize]) {
		p.Chunk = r.whole(chunkSize, 0)
	}
	var amounts [fields]int64
	refusedRun, failed := r.remarked(cells)
	for i, c := range r.columns {
		switch text := cells[c.at]; {
		case !c.field.amount() || blank(text):
		case outOfMemory(text):
			refusedRun = true
		case failedAmount(text):
			failed = true
		default:
			var rounding int64
			amounts[c.field], rounding = r.amount(i, text)
			if c.field.peak() && amounts[c.field] > 0 {
				p.Rounding = max(p.Rounding, rounding)
			}
		}
	}
	p.Allocated, p.Reserved, p.Process = amounts[allocated], amounts[reserved], amounts[process]
	p.Weights, p.Context, p.LoadedReserved = amounts[weights], amounts[context], amounts[loadedReserved]
	row.Group = r.group(cells, p.Chunk)
	if row.LeftOut = r.leftOut(amounts[capBytes], refusedRun); failed {
		row.LeftOut = cmp.Or(row.LeftOut, NotPassed)
	}
	if row.LeftOut = cmp.Or(row.LeftOut, unfit(*p, r.all[row.Group].Env)); row.LeftOut == "" {
		row.LeftOut = r.ended // a pass, or an unknown word, which matters only for a run that could be fitted
		r.statuses.see(r.text[outcome], r.ended)
	}
	row.hadNoRetries = !blank(r.text[retries])
	if r.countAt >= 0 && isSeveral(cells[r.countAt]) {
		row.onSeveralGPUs = true
		r.take(shown(r.names[r.countAt]) + " as the number of GPUs")
		r.idle = slices.DeleteFunc(r.idle, func(name string) bool { return name == r.names[r.countAt] })
	}
	if r.totalAt.at >= 0 {
		row.cardSize = readSize(cells[r.totalAt.at], r.totalAt.unit, r.decimal)
	}
	if p.Reserved > 0 && p.Allocated > p.Reserved+2*p.Rounding {
		r.problem("%s allocated is more than %s reserved, which is impossible: are the columns swapped?", proto.Bytes(p.Allocated), proto.Bytes(p.Reserved))
	}
	if r.isFailureWithoutSize(row, cells) {
		row.lacksSize = true
		return row, ""
	}
	return row, strings.Join(r.problems, "; ")
}

func (r *rowReader) length() int {
	if r.named.seqLen > 0 {
		return r.named.seqLen
	}
	return r.whole(seqLen, 1)
}

// whole reads a whole number of at least least.
func (r *rowReader) whole(f field, least int64) int {
	c, _ := r.of(f)
	text := r.text[f]
	digits, unit := splitUnit(text)
	n, ok := parseNumber(digits, r.decimal)
	v, isWhole := n.whole()
	if f == seqLen && strings.EqualFold(unit, "k") {
		v, isWhole = n.times(1<<10), true
		r.take("k in a length as 1024")
	} else if unit != "" {
		ok = ok && says(unit, "tokens token tok aa residues res nt bp")
	}
	switch {
	case text == "" || blank(text) && text[0] != '-':
		r.problem("%s is missing", c.field.name())
	case strings.HasPrefix(text, "-") && !blank(text):
		r.problem("%s is %s, and must be at least %d", c.field.name(), shown(text), least)
	case !ok || !isWhole:
		r.problem("%s is %s, and must be a whole number", c.field.name(), quote(text))
	case v < least:
		r.problem("%s is %d, and must be at least %d", c.field.name(), v, least)
	case v > maxAxis:
		r.problem("%s is %d, and must be at most %d", c.field.name(), v, maxAxis)
	default:
		return int(v)
	}
	return 0
}

// maxAxis is the largest length or batch of a run.
const maxAxis = proto.MaxSeqLen

// amount reads an amount and the error that its rounding may have left.
func (r *rowReader) amount(i int, text string) (bytes, rounding int64) {
	c := r.columns[i]
	digits, unit := splitUnit(text)
	unit = cmp.Or(unit, r.units[i])
	n, ok := parseNumber(digits, r.decimal)
	size := unitBytes(unit)
	bytes = n.times(size)
	switch {
	case strings.HasPrefix(digits, "-") && len(digits) > 1:
		r.problem("%s is %s, and must not be negative", shown(c.name), shown(text))
	case !ok && size > 0 && r.otherwise(digits):
		r.problem("%s is %s, with another decimal mark than the rest of the table: write all numbers in one way", shown(c.name), quote(text))
	case ok && n.digits == 0 && unit == "":
	case (!ok || size == 0) && !c.field.peak():
		r.problem("%s is %s, and must be an amount, like 18.7 GiB, unless you give --column ignore=%s", shown(c.name), quote(text), shown(c.name))
	case !ok || size == 0:
		r.problem("%s is %s, and must be an amount, like 18.7 GiB", shown(c.name), quote(text))
	case bytes >= mostMemory:
		r.problem("%s is %s, more than any card has: is it in another unit?", shown(c.name), shown(text))
	case bytes > 0 && bytes < int64(proto.MiB) && c.field != capBytes:
		r.problem("%s is %s, too little for a GPU run: is it in another unit?", shown(c.name), shown(text))
	default:
		if u := strings.ToLower(unit); u == "gb" || u == "mb" || u == "kb" {
			r.shared = lists.AddNew(r.shared, u)
		}
		return bytes, number{digits: 5, scale: r.decimals[i] + 1}.times(size)
	}
	return 0, 0
}

// otherwise is whether a text is a number with the other decimal mark.
func (r *rowReader) otherwise(text string) bool {
	_, ok := parseNumber(text, otherMark(r.decimal))
	return ok
}

// notes hold for all that is fitted from the table.
func (r *rowReader) notes() []string {
	return lists.Map(r.shared, func(unit string) string { return fmt.Sprintf("%s was read as %d bytes each", unit, unitBytes(unit)) })
}

// group is the place of the run's group: all that tells it from others.
func (r *rowReader) group(cells []string, chunk int) int {
	r.key = r.key[:0]
	for _, c := range r.columns {
		if c.field >= workload && c.field <= param || c.field == environment || c.field == chunkSize {
			r.key = append(append(r.key, cells[c.at]...), 0)
		}
	}
	if at, ok := r.groups[string(r.key)]; ok {
		return at
	}
	text := func(f field, otherwise string) string {
		if blank(r.text[f]) {
			return otherwise
		}
		return strings.ReplaceAll(written(r.text[f]), "\u00a0", " ") // as pasted from a web page
	}
	env, err := parseEnv(r.text[environment])
	if err != nil {
		r.problem("%v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if !variableName.MatchString(name) {
			r.problem("env has %s, which is not a valid name for an environment variable", quote(name))
		}
	}
	if strings.Trim(r.text[gpu], "0123456789") == "" {
		r.text[gpu] = "" // the card's number in its machine
	}
	params := map[string]string{}
	for _, c := range r.columns {
		if value := strings.TrimSuffix(written(cells[c.at]), ".0"); c.field == param && !blank(value) {
			params[strings.ToLower(c.name)] = value
		}
	}
	if r.variant != "" {
		params["variant"] = r.variant
	}
	name := text(workload, "")
	if name == "" {
		name = r.defaultWorkload(params)
	}
	g := proto.Group{Workload: proto.Workload{Name: name}, GPU: text(gpu, r.options.GPU), Driver: text(driver, r.options.Driver),
		CUDA: text(cuda, ""), Torch: text(torch, ""), ChunkSize: chunk, Env: env}
	if len(params) > 0 {
		g.Workload.Params = params
	}
	canonical := fmt.Sprintf("=%#v", g) // "64" and "64.0" are one chunk size
	at, ok := r.groups[canonical]
	if !ok {
		at = len(r.all)
		r.groups[canonical], r.all = at, append(r.all, g)
	}
	r.groups[string(r.key)] = at
	return at
}

// leftOut says why a run's peak is not its need, empty where it is.
func (r *rowReader) leftOut(cap int64, refusedRun bool) Reason {
	kind := strings.ToLower(r.text[capKind])
	status, _ := r.of(outcome)
	r.ended = status.readOutcome(r.text[outcome])
	capped := !blank(kind)
	if _, err := proto.ParseQuotaKind(kind); capped && err != nil {
		r.problem("cap_kind is %s, and must be none, allocator, process or device", quote(kind))
	}
	if !capped && cap > 0 && r.text[capKind] != "" {
		r.problem("cap_bytes is %d, but cap_kind is none", cap)
	}
	tries := 0
	if !blank(r.text[retries]) {
		tries = r.whole(retries, 0)
	}
	switch {
	case capped || cap > 0:
		return Capped
	case refusedRun, says(written(r.text[refused]), yes+" x oom"):
		return OutOfCard
	case r.ended != "" && r.ended != UnknownOutcome:
		return r.ended
	case tries > 0:
		return MetTheEnd
	}
	return ""
}

// says is whether a text is one of the words, in any case.
func says(text, words string) bool {
	if text == "" {
		return false
	}
	for w := range strings.SplitSeq(words, " ") {
		if strings.EqualFold(w, text) {
			return true
		}
	}
	return false
}

// unfit says why a run without a quota that passed is still not one to fit.
func unfit(p fit.Point, env map[string]string) Reason {
	if p.Allocated == 0 && p.Reserved == 0 && p.Process == 0 {
		return WithNoPeak
	}
	for _, name := range []string{"PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF"} {
		if strings.Contains(env[name], "per_process_memory_fraction") {
			return CappedEnv
		}
	}
	return ""
}

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// parseEnv reads KEY=VALUE pairs separated by single spaces, or a JSON object.
func parseEnv(text string) (map[string]string, error) {
	env := map[string]string{}
	if blank(text) {
		return env, nil
	}
	if text[0] == '{' {
		if json.Unmarshal([]byte(text), &env) != nil || env == nil {
			return nil, fmt.Errorf("env is %s, and must be a JSON object of strings", quote(text))
		}
		return env, nil
	}
	for pair := range strings.SplitSeq(text, " ") {
		name, value, ok := strings.Cut(pair, "=")
		switch {
		case pair == "":
			return nil, errors.New("env must be KEY=VALUE pairs separated by single spaces")
		case !ok || name == "":
			return nil, fmt.Errorf("env holds %s, which is not KEY=VALUE", quote(pair))
		}
		if _, twice := env[name]; twice {
			return nil, fmt.Errorf("env sets %s twice", name)
		}
		env[name] = value
	}
	return env, nil
}

// quote is the beginning of a text, as one word of a sentence.
func quote(text string) string { return fmt.Sprintf("%.60q", written(text)) }

// written is a cell without the exponent that jsonCell gave it.
func written(text string) string {
	if rest, ok := strings.CutSuffix(text, "e0"); ok && strings.Trim(rest, "-0123456789.") == "" {
		return rest
	}
	return text
}
