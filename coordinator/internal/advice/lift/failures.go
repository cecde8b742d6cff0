package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
)

// DescribeFailure is models.DescribeFailure for the group's job.
func (g *Group) DescribeFailure(seqLen, batch int) warning.Warning {
	return models.DescribeFailure(g.situation().Knowledge, facts.Size{SeqLen: seqLen, Batch: batch})
}
