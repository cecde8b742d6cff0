package jobspec

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// SlurmTable is the file that Slurm's job_submit plugin reads, in lines with tabs. The
// first has the format's name and version, the time at which it expires, the lengths, and
// the allocator settings that were asked. Each other has a length, its GRES or "-", a
// sentence, and NAME=VALUE for each variable.
type SlurmTable struct {
	// Answered counts the lengths with a quota; FirstRefusal is why the first other has none.
	Answered     int
	FirstRefusal error
	text         strings.Builder
}

// NewSlurmTable begins a table of the lengths from..to.
func NewSlurmTable(from, to int, expires time.Time, env map[string]string) *SlurmTable {
	t := &SlurmTable{}
	t.addLine("oomfleet-slurm-table/1", fmt.Sprint(expires.Unix()), fmt.Sprintf("%d to %d", from, to), cmp.Or(env[allocator.EnvConf], env[allocator.EnvConfNew]))
	return t
}

// AddAnswer adds the row of an answer's length.
func (t *SlurmTable) AddAnswer(r quota.Recommendation, o Options) {
	s, err := New(r, o)
	if err != nil {
		t.AddRefusal(r.SeqLen, err)
		return
	}
	row := []string{strconv.Itoa(r.SeqLen), s.Gres, Summary(r)}
	for _, v := range s.Vars {
		row = append(row, v.Name+"="+v.Value)
		if v.Name == "OOMFLEET_MEMORY_FRACTION" {
			row[2] += "; pass $OOMFLEET_MEMORY_FRACTION to torch.cuda.set_per_process_memory_fraction"
		}
	}
	t.Answered++
	t.addLine(row...)
}

// AddRefusal adds the row of a length that has no quota.
func (t *SlurmTable) AddRefusal(length int, why error) {
	t.FirstRefusal = cmp.Or(t.FirstRefusal, why)
	t.addLine(strconv.Itoa(length), "-", why.Error())
}

// String returns the file's content.
func (t *SlurmTable) String() string { return t.text.String() }

func (t *SlurmTable) addLine(fields ...string) {
	for i := range fields {
		fields[i] = OneLine(fields[i])
	}
	t.text.WriteString(strings.Join(fields, "\t") + "\n")
}
