package quota

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/webhook"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// inventoryAge is for how long the webhook goes by one list of the fleet's GPUs. A pod may land on a new model as
	// soon as that has joined, so it only saves questions when many pods come at once.
	inventoryAge = 2 * time.Second
	// inventoryWait leaves most of a pod's time for its question.
	inventoryWait = time.Second
)

// fleetModels remembers the models of the fleet's GPUs. A pod that selects no card may land on any of them.
type fleetModels struct {
	mu     sync.Mutex // guards the rest
	models []string
	until  time.Time
}

// list returns the models of one origin. While the fleet does not say, its last list holds, if there is one.
func (m *fleetModels) list(ctx context.Context, client *api.Client, origin proto.Origin) ([]string, error) {
	m.mu.Lock()
	models := m.models
	wasListed := !m.until.IsZero()
	isFresh := time.Now().Before(m.until)
	m.mu.Unlock()
	if isFresh {
		return models, nil
	}
	ctx, cancel := context.WithTimeout(ctx, inventoryWait)
	defer cancel()
	all, err := client.AllAgents(ctx)
	if err != nil && wasListed {
		return models, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the pod selects no card, and the fleet did not list its GPUs: %w", err)
	}
	models = nil
	for _, agent := range all.Agents {
		if agent.Origin == origin {
			models = lists.AddNew(models, agent.Stack.GPU)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.models = models
	m.until = time.Now().Add(inventoryAge)
	return models, nil
}

// possibleCards returns the models that a pod may land on. An empty name leaves the choice to whoever answers.
func (f webhookFlags) possibleCards(ctx context.Context, client *api.Client, pod webhook.Question) ([]string, error) {
	if pod.GPU != "" {
		return append([]string{pod.GPU}, pod.OtherGPUs...), nil
	}
	usual := f.question.GPU
	if pod.CardMemory != "" || f.usesBuiltIn {
		return []string{usual}, nil
	}
	models, err := f.models.list(ctx, client, cmp.Or(proto.Origin(f.question.Origin), proto.OriginMeasured))
	if err != nil {
		return nil, err
	}
	hasUsual := slices.ContainsFunc(models, func(model string) bool { return cards.SameGPU(usual, model) })
	if len(models) == 0 || (usual != "" && !hasUsual) {
		return append([]string{usual}, models...), nil
	}
	return models, nil
}

// answer asks a pod's question for each card that it may get. It changes only its own copy of the flags.
func (f webhookFlags) answer(
	ctx context.Context, client *api.Client, pod webhook.Question, fleet jobreport.Fleet,
) (jobspec.Spec, error) {
	usual := f.question.Subject
	models, err := f.possibleCards(ctx, client, pod)
	if err != nil {
		return jobspec.Spec{}, err
	}
	if models, err = pod.Types.Choose(models); err != nil {
		return jobspec.Spec{}, err
	}
	q := &f.question
	q.Workload, q.Params, q.Env = pod.Workload, pod.Params, pod.Env
	q.Batch, q.ChunkSize = cmp.Or(pod.Batch, 1), pod.ChunkSize
	q.Driver = cmp.Or(pod.Driver, q.Driver)
	q.Margin = cmp.Or(pod.Margin, q.Margin)
	f.options.Format = pod.Format
	f.options.Torch = pod.Torch
	if pod.NamesTorch {
		q.Torch = pod.Torch
	}
	if jobspec.LimitsProcess(pod.Format) {
		q.Kind = string(proto.QuotaProcess)
	}
	if err := f.reportTo(fleet); err != nil {
		return jobspec.Spec{}, err
	}
	f.options.Reporting.MarginSetting = "the pod the annotation " + webhook.MarginAnnotation + ":"
	f.options.Reporting.ParamsSetting = "the annotation " + webhook.ParamsAnnotation + ":"
	var answers []api.Recommendation
	var notes []string
	for _, model := range models {
		q.GPU = model
		q.CardMemory = pod.CardMemory
		isUsual := cards.SameGPU(usual.GPU, model) || (usual.GPU == "" && pod.GPU == "" && pod.Types.Use == nil)
		if isUsual && q.CardMemory == "" { // the flag's total is of the flag's card
			q.CardMemory = usual.CardMemory
		}
		if err := f.resolveAnnotations(); err != nil {
			return jobspec.Spec{}, err
		}
		r, err := q.AskUnder(pod.LookUp, func() (api.Recommendation, error) { return f.ask(ctx, client, pod.Lengths) })
		if err != nil {
			return jobspec.Spec{}, explainChoice(models, err)
		}
		answers = append(answers, r)
		if !pod.NamesTorch && answer.BeforeTorch210(r.Torch) { // whatever --torch says of pods in general
			f.options.Torch = r.Torch
		}
		notes = append(notes, r.ReportNotes("the annotation "+webhook.MarginAnnotation)...)
	}
	spec, err := jobspec.EnforceOnEach(answers, f.options, pod.Hook)
	spec.ReportNotes = notes
	return spec, explainChoice(models, err)
}

// resolveAnnotations is resolve for a pod's author, who has annotations instead of flags.
func (f *pluginFlags) resolveAnnotations() (err error) {
	f.options.Card = cards.Card{}
	if q := f.question; q.CardMemory != "" {
		f.options.Card, err = cards.Resolve(q.GPU, q.CardMemory)
	}
	if err != nil {
		return fmt.Errorf("oomfleet/card-memory %w", err)
	}
	if err := jobspec.CheckTorch(f.options.Torch); err != nil {
		return fmt.Errorf("oomfleet/torch: %w", err)
	}
	return nil
}

// explainChoice adds to an error that the pod's card is not certain.
func explainChoice(models []string, err error) error {
	if err == nil || len(models) == 1 {
		return err
	}
	const form = "the pod may land on %s, so select one with the label nvidia.com/gpu.product: %w"
	return fmt.Errorf(form, strings.Join(models, " or "), err)
}
