package redact

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Tracker finds the credentials in a registry. It forgets none, since a cached answer may outlive its sweep.
// The zero value is ready, and safe for concurrent use.
type Tracker struct {
	mu sync.Mutex // guards the rest
	// view is that of the last call.
	view registry.View
	// isSecret has every setting so far, and order those that are secret.
	isSecret map[setting]bool
	order    []setting
	secrets  *Secrets
}

// Follow returns the secrets of a view and of all earlier ones. It reads only what has changed since the last call.
func (t *Tracker) Follow(view registry.View) *Secrets {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isSecret == nil {
		t.isSecret = map[setting]bool{}
	}
	known := len(t.isSecret)
	t.readLocked(view)
	t.view = view
	if len(t.isSecret) > known {
		// All coordinators must number the values of a name alike, and their own order would tell something about them.
		slices.SortFunc(t.order, func(a, b setting) int { return cmp.Compare(digestOf(a), digestOf(b)) })
		t.secrets = newSecrets(t.isSecret, t.order)
	}
	return t.secrets
}

func (t *Tracker) readLocked(view registry.View) {
	var lastParams map[string]string // the cells of a sweep share theirs
	for before, r := range view.Records.Since(t.view.Records) {
		if before != nil { // a record never changes its cell
			continue
		}
		t.addLocked(r.Cell.Env)
		if params := r.Cell.Workload.Params; !registry.Same(params, lastParams) {
			t.addLocked(params)
			lastParams = params
		}
	}
	addSet := func(set *registry.CoefficientSet) {
		for _, model := range set.Models[:min(1, len(set.Models))] { // all have the same group
			t.addLocked(model.Group.Env, model.Group.Workload.Params)
		}
	}
	visitNew(t.view.Coefficients, view.Coefficients, addSet)
	visitNew(t.view.History, view.History, func(sets []*registry.CoefficientSet) {
		for _, set := range sets[:min(1, len(sets))] {
			addSet(set)
		}
	})
	visitNew(t.view.Jobs.Known, view.Jobs.Known, func(job *registry.Job) { t.addLocked(job.Workload.Params) })
	visitNew(t.view.Suspicions, view.Suspicions, func(s *registry.Suspicion) {
		t.addLocked(s.Cell.Env, s.Cell.Workload.Params)
	})
}

// visitNew visits the values of the keys that a map has gained. A key stands for one set of settings.
func visitNew[K comparable, V any](before, now map[K]V, visit func(V)) {
	if registry.Same(before, now) {
		return
	}
	for key, value := range now {
		if _, isKnown := before[key]; !isKnown {
			visit(value)
		}
	}
}

func (t *Tracker) addLocked(settings ...map[string]string) {
	for _, values := range settings {
		for name, value := range values {
			s := setting{name, value}
			if _, isKnown := t.isSecret[s]; isKnown {
				continue
			}
			t.isSecret[s] = credential.Is(name, value)
			if t.isSecret[s] {
				t.order = append(t.order, s)
			}
		}
	}
}

func digestOf(s setting) string {
	sum := sha256.Sum256([]byte(s.String()))
	return string(sum[:])
}
