package formulaset

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// CurveOf decodes stored coefficients into a curve that can be evaluated. It uses the stored covariances if there are
// any, which give tighter intervals. An error's text continues a sentence that starts with "the coefficients".
func CurveOf(c proto.Coefficients) (fit.Model, error) {
	m := fit.Model{
		Target:         fit.Target(c.Target),
		ResidualMaxRel: c.ResidualMaxRel,
		Domain:         fit.Domain{SeqLen: c.Domain.SeqLen, Batch: c.Domain.Batch},
		Terms:          lists.Map(c.Terms, func(t proto.Term) fit.Term { return fit.Term(t) }),
	}
	if len(m.Terms) == 0 {
		return m, errors.New("are empty (no terms), so nothing can be predicted: " +
			"create them again with fleetctl fit runs")
	}
	if len(c.Model) > 0 && string(c.Model) != "null" {
		var stored fit.Model
		if err := json.Unmarshal(c.Model, &stored); err != nil {
			return m, fmt.Errorf("have a model that cannot be read (%.300w): remove it to predict from the terms", err)
		}
		if stored.Target != m.Target || stored.Domain != m.Domain || !slices.Equal(stored.Terms, m.Terms) {
			return m, errors.New("have terms, a target or a domain that disagree with their model, as after an edit " +
				"by hand: remove the model to predict from the terms")
		}
		m = stored
	}
	if err := m.Validate(); err != nil {
		return m, fmt.Errorf("cannot be used for a prediction: %w", err)
	}
	return m, nil
}
