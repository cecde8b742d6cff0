package matrix

import (
	"reflect"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/proto"
)

// Bounds and defaults of the rollout section.
const (
	DefaultMaxPerDay = 4
	HardMaxPerDay    = 100
	DefaultMargin    = 16 * proto.MiB
	MaxRepeats       = 20
)

// DefaultConfidence is the rate at which verdicts hold where a file names none;
// MinConfidence and MaxConfidence are what package fit takes.
const (
	DefaultConfidence = 0.95
	MinConfidence     = 0.5
	MaxConfidence     = 0.999
)

// rollout reads the standing order. A matrix whose driver and GPU are fixed in
// the file can never meet a new stack, which is an error; fixed by an override
// it is this one submission that does not stand.
func (r *reader) rollout(n *yaml.Node, spec *Spec) {
	s, ok := r.section(n, "rollout", reflect.TypeFor[FileRollout]())
	if !ok {
		return
	}
	policy := &proto.RolloutPolicy{MaxPerDay: DefaultMaxPerDay, Margin: DefaultMargin, Confidence: DefaultConfidence}
	if r.choice(s, "on", string(proto.TriggerNewStack)); s.value("on") == nil {
		r.fail(s.node, "rollout.on is missing: write new-stack to sweep again whenever an agent reports a new GPU or driver")
	}
	r.setNumber(&policy.MaxPerDay, s, "max_per_day", proto.Range{1, HardMaxPerDay})
	if at := s.value("margin"); at != nil {
		if margin, ok := r.amount(follow(at), "rollout.margin"); ok && margin == 0 {
			r.fail(follow(at), "rollout.margin is 0, so no two drivers could ever count as the same; try %v or more", spec.Step)
		} else {
			policy.Margin = margin
		}
	}
	if at := s.value("confidence"); at != nil {
		policy.Confidence = r.confidence(at)
	}
	r.setNumber(&policy.Repeats, s, "repeat", proto.Range{0, MaxRepeats})
	policy.SpotCheckSeconds = r.interval(s.value("spot_check"), "rollout.spot_check")
	if spec.axes.hasDriver(Installed) { // an agent that comes later can add cells
		spec.Rollout = policy
	} else if drivers := spec.axes.values[driverAxis]; len(drivers) > 0 && !spec.axes.broken[driverAxis] && r.origin[drivers[0].at] == "" {
		r.fail(drivers[0].at, "rollout.on waits for new drivers, but %s", describeFixedDrivers(drivers))
	}
}

func (r *reader) confidence(at *yaml.Node) float64 {
	text, ok := r.word(at, "rollout.confidence")
	if !ok {
		return 0
	}
	value, err := strconv.ParseFloat(text, 64)
	if err != nil || !(value >= MinConfidence && value <= MaxConfidence) {
		r.fail(follow(at), "rollout.confidence: %q is not a number from %v to %v", text, MinConfidence, MaxConfidence)
	}
	return value
}

// intervalPattern is the form of an Interval.
const intervalPattern = `^[1-9][0-9]{0,3}[mhd]$`

var intervalForm = regexp.MustCompile(intervalPattern)

// interval reads an Interval as seconds. It returns 0 if at is nil.
func (r *reader) interval(at *yaml.Node, name string) int {
	if at == nil {
		return 0
	}
	text, ok := r.word(at, name)
	if !ok {
		return 0
	}
	if !intervalForm.MatchString(text) {
		r.fail(follow(at), "%s: %q is not a whole number of minutes, hours or days, like 30m, 12h or 7d", name, text)
		return 0
	}
	unit := map[byte]int{'m': 60, 'h': 60 * 60, 'd': 24 * 60 * 60}[text[len(text)-1]]
	count, _ := strconv.Atoi(text[:len(text)-1]) // the pattern has made sure
	return count * unit
}
