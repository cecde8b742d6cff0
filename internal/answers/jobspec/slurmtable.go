package jobspec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// SlurmHeader is the first line of a SlurmTable.
type SlurmHeader struct {
	From, To int
	// Step is what the lengths are multiples of, if it is more than 1.
	Step    int
	Expires time.Time
	Env     map[string]string
	// HookDir is where compute nodes find recorder.CapHook.
	HookDir string
	// Question is what the fleet was asked for each row, without the length.
	Question string
}

// SlurmTable is the file that Slurm's job_submit plugin reads, in lines with tabs. The
// first has the format's name and version, the time at which it expires, the lengths, the
// allocator settings that were asked, the hook's folder, the workload, and what sets this
// table apart from others for it. It ends with the question, and a field for each variable that the job was
// swept under: NAME=VALUE, or NAME if the table is for jobs without it. Each other line has a length
// or a range, its GRES or "-", a sentence, and NAME=VALUE for each variable.
type SlurmTable struct {
	// FirstRefusal is why the first row without a quota has none.
	FirstRefusal error
	// Drivers are those that the quotas are for, each marked if any row was carried over.
	Drivers map[string]answer.DriverQuota
	// Warnings are those of all rows. Each row's sentence has its own too, which the plugin prints.
	Warnings []string
	doubts   warning.List // what Warnings says
	header   SlurmHeader
	// workload and variant are those of the answers.
	workload, variant string
	swept             []string
	rows              strings.Builder
}

// SlurmIndex is the name of the file that lists the tables in a folder, one name on a line. The plugin cannot list a
// folder itself.
const SlurmIndex = "tables.txt"

// slurmShare is the value of jobreport.EnvShare for a job with shards.
const slurmShare = "slurm-%j"

// hookPrefix marks a row's variables. The plugin sets them without it.
const hookPrefix = "OOMFLEET_HOOK_"

// NewSlurmTable begins a table.
func NewSlurmTable(h SlurmHeader) *SlurmTable {
	return &SlurmTable{Drivers: map[string]answer.DriverQuota{}, header: h}
}

// Ranges returns the table's ranges, narrowest first. Each begins at the shortest length,
// since a quota for many inputs also holds for some of them.
func (h SlurmHeader) Ranges(step int) (ranges []string) {
	for last := h.From; step > 0 && last < h.To; {
		last += min(step-last%step, h.To-last)
		ranges = append(ranges, fmt.Sprintf("%d..%d", h.From, last))
	}
	return ranges
}

// AddAnswer adds the row of a length or range, and reports whether it has a quota.
func (t *SlurmTable) AddAnswer(lengths string, r answer.Recommendation, o Options) bool {
	s, err := Enforce(r, o, true)
	if err := cmp.Or(err, answer.CheckSettings(EnvForAnyTorch(r), o.Torch)); err != nil {
		t.AddRefusal(lengths, err)
		return false
	}
	row := []string{lengths, s.Gres, Summary(r)}
	if r.IsBuiltIn() {
		row[2] += "; from built-in data"
	}
	if assumptions := describeAssumptions(r); assumptions != "" {
		row[2] += "; assumes " + assumptions
	}
	if s.restsOnAssumedSettings(r) {
		row[2] += "; assumes " + leavesSettingsAlone
	}
	for _, message := range s.Warnings {
		row[2] += "; warning: " + message
	}
	for _, note := range r.ReportNotes("a longer length") {
		row[2] += "; note from when this table was written: " + note
	}
	t.doubts = answer.MergeWarnings(t.doubts, r.WarningList().Strict())
	t.Warnings = t.doubts.Messages()
	for _, v := range s.Vars {
		row = append(row, hookPrefix+v.Name+"="+v.Value)
	}
	if o.Shards > 0 {
		row = append(row, hookPrefix+jobreport.EnvShare+"="+slurmShare)
	}
	t.workload = r.Workload
	t.swept = lists.Map(r.SweptVariables, func(name string) string {
		if value, isSet := r.Env[name]; isSet {
			return name + "=" + value
		}
		return name
	})
	t.variant = describeVariant(r, o)
	for _, d := range r.Drivers {
		if t.Drivers[d.Driver].CarriedFrom == "" {
			t.Drivers[d.Driver] = d
		}
	}
	t.rows.WriteString(formatLine(row...))
	return true
}

// AddRefusal adds the row of a length or range that has no quota.
func (t *SlurmTable) AddRefusal(lengths string, why error) {
	t.FirstRefusal = cmp.Or(t.FirstRefusal, why)
	t.rows.WriteString(formatLine(lengths, "-", why.Error()))
}

// HasQuestionOf reports whether an old table is known to have been written for the same question.
func (t *SlurmTable) HasQuestionOf(old string) bool {
	header, _, _ := strings.Cut(old, "\n")
	return slices.Contains(strings.Split(header, "\t"), OneLine(t.header.Question))
}

// String returns the file's content.
func (t *SlurmTable) String() string {
	h := t.header
	lengths := fmt.Sprintf("%d to %d", h.From, h.To)
	if h.Step > 1 {
		lengths += fmt.Sprintf(" that are multiples of %d", h.Step)
	}
	settings := cmp.Or(h.Env[allocator.EnvConf], h.Env[allocator.EnvConfNew])
	expires := fmt.Sprint(h.Expires.Unix())
	first := []string{"oomfleet-slurm-table/1", expires, lengths, settings, h.HookDir, t.workload, t.variant}
	return formatLine(slices.Concat(first, []string{h.Question}, t.swept)...) + t.rows.String()
}

func formatLine(fields ...string) string {
	return strings.Join(lists.Map(fields, OneLine), "\t") + "\n"
}

// describeVariant says which of a workload's jobs an answer is for, whatever their length.
func describeVariant(r answer.Recommendation, o Options) string {
	var parts []string
	switch {
	case r.Advice.Loading != nil:
		parts = append(parts, r.Advice.Loading.Description)
	case o.Reporting != nil:
		parts = lists.AddNew(parts, proto.EnvString(o.Reporting.Params))
	}
	if r.Batch > 1 || len(parts) == 0 {
		parts = append(parts, fmt.Sprintf("batch %d", r.Batch))
	}
	if r.ChunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk %d", r.ChunkSize))
	}
	return strings.Join(lists.AddNew(parts, proto.EnvString(r.Env)), ", ")
}
