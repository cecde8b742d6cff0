package matrix

import (
	"cmp"
	"reflect"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/proto"
)

// quota reads the quota section into the spec: kind and step are part of every
// cell, min and max belong to the search.
func (r *reader) quota(n *yaml.Node, spec *Spec) {
	s, _ := r.section(n, "quota", reflect.TypeFor[FileQuota]())
	kind := r.choice(s, "kind", string(proto.QuotaAllocator), string(proto.QuotaProcess), string(proto.QuotaDevice))
	spec.QuotaKind, spec.Step = cmp.Or(proto.QuotaKind(kind), proto.QuotaAllocator), proto.DefaultStep
	stepHolds := true
	if at := s.value("step"); at != nil {
		spec.Step, stepHolds = r.step(follow(at))
	}
	if !stepHolds {
		spec.Step = proto.DefaultStep // min and max are still read, not judged by it
	}
	least, leastOK := r.bound(s, "min", spec.Step, stepHolds)
	most, mostOK := r.bound(s, "max", spec.Step, stepHolds)
	if at := s.value("max"); at != nil && mostOK && most == 0 {
		r.fail(follow(at), "quota.max is 0, so nothing could run; remove the key to allow the whole card")
	} else if at != nil && leastOK && mostOK && least >= most {
		r.fail(follow(at), "quota.max %v is not above quota.min %v", most, least)
	}
	spec.Search.Min, spec.Search.Max = least, most
}

func (r *reader) amount(at *yaml.Node, name string) (proto.Bytes, bool) {
	text, ok := r.word(at, name)
	if !ok {
		return 0, false
	}
	value, err := proto.ParseAmount(text)
	if err != nil {
		r.fail(at, "%s: %v", name, err)
		return 0, false
	}
	if value.Note != "" {
		r.readings = append(r.readings, r.at(at, name+": "+value.Note))
	}
	return value.Bytes, true
}

func (r *reader) step(at *yaml.Node) (proto.Bytes, bool) {
	step, ok := r.amount(at, "quota.step")
	if !ok {
		return 0, false
	}
	if step <= 0 || step%proto.DefaultStep != 0 {
		near := max(proto.DefaultStep, (step + proto.DefaultStep/2).RoundDown(proto.DefaultStep))
		r.fail(at, "quota.step: %q is not a positive multiple of %v, the driver's page size; the nearest is %v", at.Value, proto.DefaultStep, near)
		return 0, false
	}
	return step, true
}

func (r *reader) bound(s section, key string, step proto.Bytes, judge bool) (proto.Bytes, bool) {
	at := s.value(key)
	if at == nil {
		return 0, true
	}
	at = follow(at)
	value, ok := r.amount(at, s.name(key))
	if !ok || !judge || value%step == 0 {
		return value, ok
	}
	if key == "max" && value < step {
		r.fail(at, "quota.max: %q is %d bytes, so nothing could run; write a larger amount with its unit, like 16GiB",
			at.Value, int64(value))
		return 0, false
	}
	inside := value.RoundDown(step)
	if key == "min" {
		inside = value.RoundUp(step)
	}
	r.notice(at, "%s: %q is not a multiple of the step, %v; it is rounded to %v", s.name(key), at.Value, step, inside)
	return inside, true
}

// samplePart is "sample N%".
var samplePart = regexp.MustCompile(`^sample +([0-9]{1,3}) ?%$`)

// maxChecks keeps a typing mistake in search.checks from occupying the fleet.
const maxChecks = 1000

// search reads how boundaries are looked for; min and max stay as quota set them.
func (r *reader) search(n *yaml.Node, search *proto.Search) {
	s, _ := r.section(n, "search", reflect.TypeFor[FileSearch]())
	strategy := r.choice(s, "strategy", string(proto.StrategyPredict), string(proto.StrategyBisect))
	search.Strategy, search.Certify, search.Checks = cmp.Or(proto.Strategy(strategy), proto.StrategyPredict), proto.CertifyEdges, proto.DefaultChecks
	r.setNumber(&search.Checks, s, "checks", proto.Range{0, maxChecks})
	at := s.value("certify")
	if at == nil {
		return
	}
	at = follow(at)
	text, ok := r.word(at, "search.certify")
	if !ok {
		return
	}
	r.certify(at, text, search)
	if search.Strategy == proto.StrategyBisect && search.Certify != proto.CertifyEdges {
		r.fail(at, "search.certify: strategy bisect always verifies the boundary by real runs, so %q does not apply; remove the key", text)
	}
}

func (r *reader) certify(at *yaml.Node, text string, search *proto.Search) {
	switch certify := proto.Certify(text); certify {
	case proto.CertifyEdges, proto.CertifyAll, proto.CertifyNone:
		search.Certify = certify
		return
	}
	if match := samplePart.FindStringSubmatch(text); match != nil {
		percent, _ := strconv.Atoi(match[1]) // at most three digits
		if percent < 1 || percent > 100 {
			r.fail(at, "search.certify: a sample is 1%% to 100%% of the cells, not %d%%", percent)
			return
		}
		search.Certify, search.SamplePercent = proto.CertifySample, percent
		return
	}
	r.fail(at, "search.certify: %q is not one of edges, all, none, or a share such as \"sample 20%%\"%s",
		text, suggestion(text, []string{"edges", "all", "none", "sample 20%"}))
}
