package registry

// snapshotLine is one line after the header; exactly one field is set.
type snapshotLine struct {
	Sweep        *Sweep          `json:"sweep,omitempty"`
	Record       *Record         `json:"record,omitempty"`
	History      *CoefficientSet `json:"history,omitempty"`
	Coefficients *CoefficientSet `json:"coefficients,omitempty"`
	Settlement   *earlierSettled `json:"settlement,omitempty"`
	Program      *Program        `json:"program,omitempty"`
	KnownEdges   *knownEdges     `json:"known_edges,omitempty"`
	Member       *Member         `json:"member,omitempty"`
	GPU          *GPU            `json:"gpu,omitempty"`
	Revision     *Revision       `json:"revision,omitempty"`
	Job          *Job            `json:"job,omitempty"`
	AgentJobs    *AgentJobs      `json:"agent_jobs,omitempty"`
	SpotCheck    *SpotCheck      `json:"spot_check,omitempty"`
	Suspicion    *Suspicion      `json:"suspicion,omitempty"`
	NoFormula    *NoFormula      `json:"no_formula,omitempty"`
	End          *snapshotEnd    `json:"end,omitempty"`
}

func (m *Machine) readLine(line snapshotLine) bool {
	switch {
	case line.Sweep != nil:
		own(m, &m.v.Sweeps)[line.Sweep.ID] = line.Sweep
	case line.Record != nil:
		m.v.Records = m.v.Records.With(line.Record)
	case line.History != nil:
		own(m, &m.v.History)[line.History.Key] = append(m.v.History[line.History.Key], line.History)
	case line.Coefficients != nil:
		own(m, &m.v.Coefficients)[line.Coefficients.Key] = line.Coefficients
	case line.Revision != nil:
		own(m, &m.v.Served)[line.Revision.Key] = append(m.v.Served[line.Revision.Key], line.Revision)
	case line.Settlement != nil:
		key, settlement := line.Settlement.Key, line.Settlement.Settlement
		own(m, &m.v.Settlements)[key] = append(m.v.Settlements[key], &settlement)
	case line.Program != nil:
		own(m, &m.v.Programs)[line.Program.Family] = line.Program
	case line.KnownEdges != nil:
		own(m, &m.v.KnownEdges)[line.KnownEdges.Family] = line.KnownEdges.Sizes
	case line.Member != nil:
		own(m, &m.v.Members)[line.Member.ID] = *line.Member
	case line.Job != nil:
		own(m, &m.v.Jobs.Known)[line.Job.ID] = line.Job
	case line.AgentJobs != nil:
		own(m, &m.v.Jobs.Agents)[line.AgentJobs.ID] = line.AgentJobs
	case line.SpotCheck != nil:
		own(m, &m.v.Jobs.SpotChecks)[line.SpotCheck.Sweep] = line.SpotCheck
	case line.Suspicion != nil:
		own(m, &m.v.Suspicions)[line.Suspicion.ID] = line.Suspicion
	case line.NoFormula != nil:
		own(m, &m.v.NoFormulas)[line.NoFormula.Key] = line.NoFormula.Inputs
	case line.GPU != nil:
		own(m, &m.v.Inventory.GPUs)[line.GPU.ID] = line.GPU
	default:
		return false
	}
	return true
}
