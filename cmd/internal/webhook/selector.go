package webhook

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

// maxCards bounds the questions that one pod causes.
const maxCards = 16

// placement is the part of a pod's spec that limits its nodes. A preferred affinity limits nothing.
type placement struct {
	NodeName     string
	NodeSelector map[string]string
	Affinity     struct {
		NodeAffinity struct {
			Required struct {
				NodeSelectorTerms []struct{ MatchExpressions, MatchFields []requirement }
			} `json:"requiredDuringSchedulingIgnoredDuringExecution"`
		}
	}
}

type requirement struct {
	Key, Operator string
	Values        []string
}

// alternatives returns lists of requirements. A node is suitable if it meets all of one list.
func (p placement) alternatives() [][]requirement {
	var always []requirement
	for _, key := range slices.Sorted(maps.Keys(p.NodeSelector)) {
		always = append(always, requirement{key, "In", []string{p.NodeSelector[key]}})
	}
	if p.NodeName != "" {
		always = append(always, requirement{"nodeName", "In", []string{p.NodeName}})
	}
	var all [][]requirement
	for _, term := range p.Affinity.NodeAffinity.Required.NodeSelectorTerms {
		all = append(all, slices.Concat(always, term.MatchExpressions, term.MatchFields))
	}
	if all == nil {
		return [][]requirement{always}
	}
	return all
}

// allowedCards returns the models that meet a requirement, or nil if it does not list them all.
func (r requirement) allowedCards() (models []string, isAboutCard bool) {
	if r.Operator == "Exists" || r.Operator == "DoesNotExist" {
		return nil, mentionsCard(r.Key)
	}
	isComplete := r.Operator == "In"
	for _, value := range r.Values {
		some, isAbout := readLabel(r.Key, value)
		models = lists.AddNew(models, some...)
		isAboutCard = isAboutCard || isAbout
		isComplete = isComplete && some != nil
	}
	if !isComplete {
		return nil, isAboutCard
	}
	return models, true
}

// narrowest returns the models that the most exact of some requirements allows. Where none lists any, unclear names one
// that chooses between models in another way.
func narrowest(requirements []requirement) (models []string, unclear string) {
	byLabel := map[string][]string{}
	for _, r := range requirements {
		allowed, isAboutCard := r.allowedCards()
		switch {
		case allowed != nil:
			byLabel[r.Key] = allowed
			if models == nil || len(allowed) < len(models) {
				models = allowed
			}
		case isAboutCard:
			unclear = r.Key
		}
	}
	// Only these two tell a MIG slice from its card.
	for _, label := range []string{productLabel, gkeSliceLabel} {
		if byLabel[label] != nil {
			return byLabel[label], ""
		}
	}
	for _, r := range requirements {
		splits := func(value string) bool { return splitsCard(r.Key, value) }
		if r.Operator == "In" && slices.ContainsFunc(r.Values, splits) {
			return nil, r.Key
		}
	}
	return models, unclear
}

// selectedCards returns the models that a pod may land on, or nil if it leaves that to the cluster. It fails if the
// pod chooses between models, but not by their names.
func (p placement) selectedCards() (models []string, err error) {
	const remedy = "select it with the label " + productLabel + ", or name it in the annotation oomfleet/gpu"
	mayLandAnywhere := false
	for _, requirements := range p.alternatives() {
		allowed, unclear := narrowest(requirements)
		if allowed == nil && unclear != "" {
			return nil, fmt.Errorf("the cap depends on the card, which %s does not tell: %s", unclear, remedy)
		}
		mayLandAnywhere = mayLandAnywhere || allowed == nil
		models = lists.AddNew(models, allowed...)
	}
	if (mayLandAnywhere && models != nil) || len(models) > maxCards {
		return nil, fmt.Errorf("the cap depends on the card, and the pod's affinity allows too many: %s", remedy)
	}
	return models, nil
}

// chooseCards makes a question one about the cards that the pod selects. Its annotations count where the selectors do
// not tell, or where they name the same model.
func (p placement) chooseCards(q *Question) error {
	models, err := p.selectedCards()
	if err != nil && q.GPU == "" {
		return err
	}
	if models == nil || (len(models) == 1 && cards.SameGPU(q.GPU, models[0])) {
		return nil
	}
	if q.GPU != "" || len(models) > 1 {
		q.CardMemory = ""
	}
	q.GPU = models[0]
	q.OtherGPUs = models[1:]
	return nil
}
