package jobspec

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Reporting says where a job reports to.
type Reporting struct {
	Fleet jobreport.Fleet
	// Params are those of the question. The answer's also have a command line, and may have a matrix's secrets.
	Params map[string]string
	// MarginSetting is where the job's user can choose another margin, if anywhere; see jobreport.Margin.
	MarginSetting string
	// ParamsSetting is where its user can choose the workload's parameters, in words that follow "use".
	ParamsSetting string
}

// Variable returns what tells the import hook which job an answer's cap is for, and where to report.
func (to Reporting) Variable(r answer.Recommendation) Pair {
	return Pair{jobreport.EnvJob, to.describe(r, []answer.Recommendation{r}).Encode()}
}

// describe returns the job that gets the cap of r. onEachCard has the answers for all cards that the cap holds on.
func (to Reporting) describe(r answer.Recommendation, onEachCard []answer.Recommendation) jobreport.Job {
	job := jobreport.Job{Cap: r.Quota, Reserve: r.Reserve, Assumes: describeAssumptions(r)}
	job.Description = describeJobWith(r, to.Params)
	job.Alternatives = to.describeOtherLoadings(r)
	job.Cards = listCards(onEachCard)
	job.Settings = listSettings(r)
	_, job.IsSweptProgram = r.Command()
	if to.MarginSetting != "" {
		job.Margin = describeMargin(r)
		job.Margin.Setting = to.MarginSetting
	}
	if !r.IsBuiltIn() {
		job.Fleet = to.Fleet
		job.Question = jobreport.Question{
			Workload: r.Workload, Params: to.Params, Env: r.Env, ChunkSize: r.ChunkSize,
			GPU: r.GPU, Driver: r.Driver, Origin: r.Origin,
			SeqLen: r.SeqLen, Batch: r.Batch, ManyInputs: r.Stream != nil,
		}
	}
	return job
}

// describeOtherLoadings says how to ask for each other way of loading an answer's model, if there are any.
func (to Reporting) describeOtherLoadings(r answer.Recommendation) string {
	present := esmfold.LoadModeOf(r.Asked)
	if present < 0 || to.ParamsSetting == "" {
		return ""
	}
	var others []string
	for i, mode := range esmfold.LoadModes() {
		params := "stem=" + mode.Stem
		if mode.Convert == "gpu" {
			params += ",convert=gpu"
		} else if i == 0 {
			params = "stem=bfloat16" // which takes as much memory as float16, and is what the example matrices sweep
		}
		if i != present {
			others = append(others, params+" for "+mode.Description)
		}
	}
	return to.ParamsSetting + " " + strings.Join(others, ", or ")
}

// listCards returns the cards of some answers, or nil if one of them has only a size.
func listCards(answers []answer.Recommendation) (all []jobreport.Card) {
	for _, r := range answers {
		model := deviceOf(cards.Card{Name: nameCard(r)}).Model
		if model == "" {
			return nil
		}
		all = append(all, jobreport.Card{Name: nameCard(r), Model: model})
	}
	return all
}

// listSettings returns the variables that change what PyTorch allocates, as an answer has them.
func listSettings(r answer.Recommendation) map[string]string {
	env := EnvForAnyTorch(r)
	settings := map[string]string{}
	for _, name := range []string{allocator.EnvConf, "PYTORCH_NO_CUDA_MEMORY_CACHING", "CUBLAS_WORKSPACE_CONFIG"} {
		settings[name] = env[name]
	}
	return settings
}

// describeMargin returns the part of an answer's margins that --margin replaces, and how far it may grow.
func describeMargin(r answer.Recommendation) *jobreport.Margin {
	kept := sizing.Margins(r.Margins).Total(sizing.Fragmentation, sizing.FailedRun)
	margin := &jobreport.Margin{Now: max(0, r.Margin-kept)}
	if r.CardTotal > 0 {
		margin.Most = new((margin.Now + r.CardTotal - r.Total()).RoundDown(proto.DefaultStep))
	}
	return margin
}
