//go:build nightly

package histories

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/toyfleet"
	"github.com/oomfleet/oomfleet/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

var comparedHistories = flag.Uint64("compare.n", 10, "how many histories of each kind to compare with the last release")

// reply has what the comparison reads of a quota, a formula or a refusal.
type reply struct {
	Code    string      `json:"code"`
	Cap     proto.Bytes `json:"allocator_cap_bytes"`
	Reserve proto.Bytes `json:"reserve_bytes"`
	Card    proto.Bytes `json:"card_total_bytes"`
	Trusted bool
	Checked *proto.Checked

	Coefficients []proto.Coefficients
	TooLow       []struct{ Bytes proto.Bytes } `json:"too_low"`
	Missing      []struct{ Reason string }

	NotCoveredGPUs []proto.UncoveredGPU `json:"not_covered_gpus"`
	OutOfDate      string               `json:"out_of_date"`
	BeyondSweep    *proto.Domain        `json:"beyond_sweep"`
	Reasons        []proto.Reason
	Margins        []struct{ Why string }
}

// amounts returns the cap and the reserve of a quota, or the amount of a formula for one size.
func (r reply) amounts(q question) []proto.Bytes {
	if len(r.Coefficients) > 0 {
		return []proto.Bytes{r.Coefficients[0].Bytes(q.length, q.batch)}
	}
	return []proto.Bytes{r.Cap, r.Reserve}
}

// warnings lists what a client of the last release would be warned of.
func (r reply) warnings() (found []string) {
	for _, gpu := range r.NotCoveredGPUs {
		found = append(found, "not covered: "+gpu.Host)
	}
	checked := r.Checked
	if len(r.Coefficients) > 0 {
		checked = r.Coefficients[0].Checked
	}
	for name, isSet := range map[string]bool{
		"unchecked":    checked != nil && !checked.Passed(),
		"too low":      len(r.TooLow) > 0,
		"out of date":  r.OutOfDate != "",
		"beyond sweep": r.BeyondSweep != nil,
	} {
		if isSet {
			found = append(found, name)
		}
	}
	return found
}

// pair is what both builds reply to a question.
type pair struct {
	question
	old, now         reply
	oldText, nowText []byte
}

// explain returns the circumstance that may account for a difference, if there is one.
func (p pair) explain() string {
	switch {
	case p.old.has(warning.OutOfDate) && p.now.has(warning.OutOfDate):
		return ", out of date"
	case p.now.hasMargin(recommend.UntilModelIsTested):
		return ", to reach the tested formula"
	case p.now.awaitsNextFit():
		return ", while the next is fitted"
	case p.now.has(warning.HighRun) && !p.old.has(warning.HighRun):
		return ", for a high run"
	}
	return ""
}

// explainNewWarning returns what may account for a warning that the last release did not give, if anything.
func (r reply) explainNewWarning() string {
	if slices.Contains(r.Reasons, wording.OnlyRecorded().Reason) {
		return ", only recorded"
	}
	if r.has(warning.VariesWidely) {
		return ", varies widely"
	}
	return ""
}

func (r reply) has(code warning.Code) bool { return warning.FromReasons(r.Reasons).Has(code) }

func (r reply) hasMargin(why string) bool {
	return slices.ContainsFunc(r.Margins, func(m struct{ Why string }) bool { return strings.Contains(m.Why, why) })
}

func (r reply) awaitsNextFit() bool {
	isFitting := func(m struct{ Reason string }) bool { return m.Reason == proto.MissingFitting }
	return slices.ContainsFunc(r.Missing, isFitting)
}

// question is one request to both builds.
type question struct {
	path          string
	length, batch int
}

// listQuestions asks for the quota and the formula of each size, under each list of drivers.
func listQuestions(job string, lengths, batches []int) (questions []question) {
	for _, driver := range []string{"all", sim.Driver, "all,590.44"} {
		for _, length := range lengths {
			for _, batch := range batches {
				query := fmt.Sprintf("?%s&origin=simulated&driver=%s&seq_len=%d&batch=%d", job, driver, length, batch)
				for _, path := range []string{
					"/v1/quota" + query,
					"/v1/formula" + query,
					"/v1/formula" + query + "&revision=1",
				} {
					questions = append(questions, question{path, length, batch})
				}
			}
		}
	}
	return questions
}

// differences counts those between two builds by their kind.
type differences struct {
	builds   *builds
	answers  int
	kinds    map[string]int
	examples map[string]string
}

// compare saves a fleet's data, and asks both builds about it.
func (c *differences) compare(r *toyfleet.Rig, questions []question) {
	folder := c.builds.save(r)
	var pairs []pair
	for _, q := range questions {
		p := pair{question: q}
		p.oldText = c.builds.get(c.builds.old, folder, q.path)
		p.nowText = c.builds.get(c.builds.now, folder, q.path+withEstimates)
		r.Must(json.Unmarshal(p.oldText, &p.old))
		r.Must(json.Unmarshal(p.nowText, &p.now))
		pairs = append(pairs, p)

		var usual reply
		r.Must(json.Unmarshal(c.builds.get(c.builds.now, folder, q.path), &usual))
		if hasAmount := usual.Code == ""; hasAmount != p.now.Trusted {
			r.T.Errorf("%s has the code %q, and with estimates it is %s", q.path, usual.Code, p.nowText)
		}
	}
	c.count(r.T.Name(), pairs)
}

// count takes the replies from one fleet's data.
func (c *differences) count(history string, pairs []pair) {
	c.answers += len(pairs)
	for _, p := range pairs {
		for _, kind := range listDifferences(p) {
			c.kinds[kind]++
			if c.examples[kind] == "" {
				c.examples[kind] = fmt.Sprintf("%s, %s\n  was %s  is  %s", history, p.path, p.oldText, p.nowText)
			}
		}
	}
}

func listDifferences(p pair) (kinds []string) {
	q := p.question
	old := p.old
	now := p.now
	route, _, _ := strings.Cut(strings.TrimPrefix(q.path, "/v1/"), "?")
	if strings.Contains(q.path, "revision=") {
		route = "pin"
	}
	if route == "quota" && strings.Contains(q.path, "590.44") {
		route = "quota with an unmeasured driver"
	}
	if !old.Trusted && !now.Trusted {
		route = "untrusted " + route
	}
	add := func(format string, args ...any) {
		kinds = lists.AddNew(kinds, route+": "+fmt.Sprintf(format, args...)+p.explain())
	}
	if old.Code != now.Code {
		add("the refusal %q became %q", old.Code, now.Code)
		return kinds
	}
	for i, was := range old.amounts(q) {
		switch is := now.amounts(q)[i]; {
		case is < was:
			add("an amount fell")
		case is > was:
			add("an amount rose")
		}
	}
	for _, text := range old.warnings() {
		if !slices.Contains(now.warnings(), text) {
			name, _, _ := strings.Cut(text, ":")
			if now.has(warning.StandIn) {
				name += ", by a stand-in"
			}
			add("a warning is gone: %s", name)
		}
	}
	for _, text := range now.warnings() {
		if !slices.Contains(old.warnings(), text) {
			name, _, _ := strings.Cut(text, ":")
			add("a warning is new: %s%s", name, now.explainNewWarning())
		}
	}
	return kinds
}

// intended has the ways in which this release is meant to differ from the last one, and the reason for each. No pin,
// and no amount that either release trusts, may fall.
var intended = [][2]string{
	{
		`^untrusted (quota|formula).*: an amount (rose|fell), out of date$`,
		"a job's growth is added once, to the formula from before it",
	},
	{
		`^untrusted (quota|formula).*: a warning is (new|gone): (unchecked|beyond sweep).*, out of date$`,
		"that formula has other test runs and other sizes than what had answered",
	},
	{
		`^(untrusted )?quota.*: (an amount rose|a warning is gone: unchecked), to reach the tested formula$`,
		"while a memory model is replaced, the tested formula vouches for the quotas that reach it",
	},
	{
		`^formula: a warning is gone: unchecked, while the next is fitted$`,
		"a finished fit that has passed its own test runs keeps its trust during those of the next",
	},
	{
		`^quota: a warning is new: unchecked, only recorded(, to reach the tested formula)?$`,
		"a recording is trusted only once its cell has had its test runs",
	},
	{
		`^quota: a warning is new: unchecked, varies widely(, for a high run)?$`,
		"no margin makes up for recordings that differ so much",
	},
	{
		`^(untrusted )?quota.*: an amount rose, for a high run$`,
		"the recordings that a cell makes before its result retire none of its own runs",
	},
}

// explainDifference returns "" unless a kind of difference is intended.
func explainDifference(kind string) string {
	for _, row := range intended {
		if regexp.MustCompile(row[0]).MatchString(kind) {
			return row[1]
		}
	}
	return ""
}

// TestAnswersMatchTheLastRelease opens the data of random histories with the last release and with this build, asks
// both the same questions, and lists every kind of difference. It needs the repository's history.
func TestAnswersMatchTheLastRelease(t *testing.T) {
	c := differences{builds: startBuilds(t), kinds: map[string]int{}, examples: map[string]string{}}
	memory := toyfleet.NewCardMemory()
	needs := measureNeeds(t, memory, toyfleet.SmallScript)
	for seed := *firstHistory; seed < *firstHistory+*comparedHistories; seed++ {
		t.Run(fmt.Sprint("runs ", seed), func(t *testing.T) { c.playRuns(t, seed) })
		t.Run(fmt.Sprint("GPUs ", seed), func(t *testing.T) {
			h := newHistory(t, memory, seed)
			h.needs = needs
			c.playGPUs(h)
		})
		t.Run(fmt.Sprint("reports ", seed), func(t *testing.T) { c.playReports(t, memory, seed) })
	}
	t.Logf("%d answers were compared", c.answers)
	for _, kind := range slices.Sorted(maps.Keys(c.kinds)) {
		if why := explainDifference(kind); why != "" {
			t.Logf("%6d  %s (%s)", c.kinds[kind], kind, why)
		} else {
			t.Errorf("%6d  %s, as in %s", c.kinds[kind], kind, c.examples[kind])
		}
	}
}

func (c *differences) playRuns(t *testing.T, seed uint64) {
	h := newRunHistory(t, seed)
	keepToLastRelease(h.Rig)
	draw := rand.New(rand.NewPCG(seed, 0))
	h.afterStep = func() {
		if draw.IntN(8) > 0 {
			return
		}
		var lengths []int
		for range 6 {
			lengths = append(lengths, shortestSwept-4+draw.IntN(longestSwept-shortestSwept+8))
		}
		c.compare(h.Rig, listQuestions("workload="+toyfleet.Workload, lengths, []int{1, 2 + draw.IntN(largestSwept-1)}))
	}
	h.play(12)
}

func (c *differences) playGPUs(h *history) {
	keepToLastRelease(h.Rig)
	h.sweepOne("short", false)
	h.sweepOne("long", false)
	h.Settle()
	questions := listQuestions("gpu="+strings.ReplaceAll(sim.GPU, " ", "+"), []int{64, 67}, []int{1})
	for range 12 {
		h.takeStep()
		h.Step()
		c.compare(h.Rig, questions)
		h.rest()
		c.compare(h.Rig, questions)
	}
}

func (c *differences) playReports(t *testing.T, memory *toyfleet.CardMemory, seed uint64) {
	h := newReportHistory(t, memory, seed)
	keepToLastRelease(h.Rig)
	h.begin()
	questions := listQuestions("workload=esmfold", []int{63, 64, 66, 68, 71, 73}, []int{1})
	for range 8 {
		h.takeStep()
		for range 3 {
			h.Step()
			c.compare(h.Rig, questions)
		}
		h.Settle()
		c.compare(h.Rig, questions)
	}
}
