package lint

import (
	"strings"
	"testing"
)

// layer says how high a package stands; it imports only what stands lower.
type layer int

const (
	words     layer = iota // words and mathematics: nothing of ours
	domain                 // pure domain: words
	decisions              // pure decisions: words, domain
	service                // loops and handlers: all pure layers, never an adapter
	adapter                // one technology each: all pure layers, never a service or another adapter
	wiring                 // everything
	server                 // a third party's server, started by wiring and by tests: nothing of ours
	testing_               // suites, fakes and servers for tests; only tests import them
)

// place is where a package stands. also lists imports beyond its layer's.
type place struct {
	layer layer
	also  []string
	why   string // of also
}

const releasedPath = "it keeps a released import path working"

// places has every package of the tree. A new package gets its line here first.
var places = map[string]place{
	"proto":          {layer: words},
	"allocator":      {layer: words, also: []string{"internal/cache"}, why: "runs of different lengths share their operations"},
	"fit":            {layer: words, also: []string{"proto"}, why: "terms have one evaluator, and sizes one printer"},
	"agent/runner":   {layer: words},
	"agent/recorder": {layer: words, also: []string{"agent/runner"}, why: "their Python shares one module"},

	"internal/backoff":      {layer: words},
	"internal/cache":        {layer: words},
	"internal/lazyregexp":   {layer: words},
	"internal/cli/exitcode": {layer: words},
	"internal/fleet/metric": {layer: words},
	"internal/plaintext":    {layer: words},
	"internal/secret":       {layer: words},

	"matrix":                    {layer: domain, also: []string{"internal/advice/workloads", "internal/advice/cards"}, why: "the built-in workloads have one set of defaults, and cards one set of names"},
	"internal/advice/workloads": {layer: domain},
	"allocator/timeline":        {layer: domain},
	"fit/lengthfile":            {layer: domain, also: []string{"fit/runtable"}, why: "spreadsheets have one reader"},
	"fit/runtable":              {layer: domain},
	"queue":                     {layer: domain},
	"storage/registry":          {layer: domain},
	"storage/trace":             {layer: domain, also: []string{"storage/trace/snapshot"}, why: "a snapshot is a form that a trace file may have"},
	"agent/outcome":             {layer: domain},

	"storage/trace/snapshot": {layer: domain},
	"agent/probe":            {layer: domain},

	"internal/atomicfile":     {layer: words},
	"internal/table":          {layer: words, also: []string{"internal/plaintext"}, why: "text encodings have one decoder"},
	"internal/advice/cards":   {layer: domain},
	"internal/advice/sizing":  {layer: domain, also: []string{"internal/advice/cards"}, why: "it says which cards hold a job"},
	"internal/advice/jobspec": {layer: decisions},

	"internal/advice/answer":   {layer: domain, also: []string{"internal/advice/cards", "internal/advice/sizing"}, why: "an answer names its card and its margins"},
	"internal/advice/esmfold":  {layer: decisions},
	"internal/advice/evidence": {layer: decisions, also: []string{"internal/advice/esmfold"}, why: "ESMFold's caps cover more than the recorded script"},
	"internal/advice/largest":  {layer: decisions, also: []string{"internal/advice/esmfold", "internal/advice/evidence"}, why: "a search asks about single sizes"},
	"internal/advice/remedy":   {layer: decisions, also: []string{"internal/advice/esmfold", "internal/advice/evidence", "internal/advice/largest"}, why: "a remedy is the answer for a changed job"},

	"coordinator/recovery": {layer: domain},
	"coordinator/replay":   {layer: domain},

	"internal/advice/model": {layer: domain, also: []string{"coordinator/replay", "internal/advice/workloads"}, why: "it replays every memory model, the built-in ones too"},

	"coordinator/plan":         {layer: decisions},
	"coordinator/measured":     {layer: decisions},
	"coordinator/quota":        {layer: decisions, also: []string{"internal/advice/evidence", "internal/advice/largest", "internal/advice/remedy"}, why: "it is the public face of these packages"},
	"coordinator/rollout/diff": {layer: decisions},

	"internal/advice/foldplan": {layer: decisions, also: []string{"coordinator/measured", "coordinator/quota"}, why: "a plan is made of built-in quota answers"},

	"internal/job/memprofile": {layer: decisions},

	"internal/job/recording": {layer: decisions},

	"coordinator/dispatch": {layer: service},
	"coordinator/predict":  {layer: service},
	"coordinator/rollout":  {layer: service},

	"coordinator":     {layer: service, also: []string{"coordinator/dispatch", "coordinator/predict", "coordinator/rollout"}, why: "its loop hands each kind of action to one of these parts"},
	"coordinator/api": {layer: service, also: []string{"coordinator", "coordinator/predict", "coordinator/rollout"}, why: "it is the HTTP face of this service alone, and errors are the service's"},
	"coordinator/web": {layer: service, also: []string{"coordinator/api"}, why: "the page is a client of the API in the same process"},
	"agent":           {layer: service},

	"queue/natsq":            {layer: adapter},
	"storage/raftnode":       {layer: adapter},
	"storage/trace/s3x":      {layer: adapter},
	"storage/trace/dir":      {layer: adapter},
	"agent/child":            {layer: adapter},
	"agent/gpu":              {layer: adapter},
	"internal/fleet/webhook": {layer: adapter},
	"agent/sim":              {layer: adapter},

	"internal/job/memorymodel": {layer: decisions, also: []string{"internal/job/recording"}, why: "a prediction is replayed like a recording"},
	"internal/job/vary":        {layer: wiring},
	"internal/job/sandbox":     {layer: adapter},
	"internal/job/virtualgpu":  {layer: adapter},

	"internal/fleet/natsserver": {layer: server},
	"internal/fleet/s3server":   {layer: server},

	"internal/advice/builtin": {layer: wiring},
	"internal/cli":            {layer: wiring},
	"internal/fleet/node":     {layer: wiring},
	"internal/fleet/certs":    {layer: wiring},
	"internal/job/measure":    {layer: wiring},
	"internal/fleet/config":   {layer: wiring},
	"internal/fleet/devfleet": {layer: wiring},
	"cmd/fleetctl":            {layer: wiring},
	"cmd/oomfleet-s3":         {layer: wiring},

	"formula": {layer: wiring},

	"internal/advice/envelope": {layer: decisions},

	"internal/advice/formulaset": {layer: domain},
	"internal/advice/checkruns":  {layer: domain},

	"deploy":                   {layer: words},
	"internal/fleet/provision": {layer: wiring},

	"coordinator/diff":            {layer: decisions, also: []string{"coordinator/rollout/diff"}, why: releasedPath},
	"coordinator/quota/quotatest": {layer: testing_, also: []string{"internal/test/quotatest"}, why: releasedPath},
	"queue/memq":                  {layer: testing_, also: []string{"internal/test/memq"}, why: releasedPath},
	"queue/queuetest":             {layer: testing_, also: []string{"internal/test/queuetest"}, why: releasedPath},
	"storage/trace/tracetest":     {layer: testing_, also: []string{"internal/test/tracetest"}, why: releasedPath},

	"agent/probetest":               {layer: testing_},
	"internal/check/cardmargins":    {layer: testing_},
	"internal/check/fleetbench":     {layer: testing_},
	"internal/check/fleetsim":       {layer: testing_},
	"internal/check/mutants":        {layer: testing_},
	"internal/check/schedulertest":  {layer: testing_},
	"internal/check/lint":           {layer: testing_},
	"internal/test/coordinatortest": {layer: testing_},
	"internal/test/clitest":         {layer: testing_, also: []string{"internal/cli"}, why: "it builds the App that commands take"},
	"internal/test/memq":            {layer: testing_},
	"internal/test/queuetest":       {layer: testing_},
	"internal/test/quotatest":       {layer: testing_},
	"internal/test/s3servertest":    {layer: testing_, also: []string{"internal/fleet/s3server"}, why: "it starts that server in a process of its own"},
	"internal/test/torchtest":       {layer: testing_},
	"internal/test/tracetest":       {layer: testing_},
	"internal/test/wiretest":        {layer: testing_},
}

// mayImport reports whether a package of layer from may import one of layer to.
func mayImport(from, to layer) bool {
	switch from {
	case words, server:
		return false
	case domain, decisions:
		return to < from
	case service, adapter, testing_:
		return to <= decisions
	case wiring:
		return to != testing_
	}
	panic("lint: a layer without a rule")
}

func TestLayers(t *testing.T) {
	var found []finding
	seen := make(map[string]bool)
	for _, p := range load(t).packages {
		seen[p.dir] = true
		here, placed := places[family(p.dir)]
		if !placed {
			t.Errorf("%s stands in no layer; give it a line in places", p.dir)
			continue
		}
		also := make(map[string]bool)
		for target, file := range imports(p.product()) {
			target, ours := strings.CutPrefix(target, module+"/")
			if !ours {
				continue
			}
			if contains(here.also, target) {
				also[target] = true
				continue
			}
			if to, ok := places[family(target)]; ok && !mayImport(here.layer, to.layer) {
				found = append(found, finding{p.dir + " " + target, file, "imports " + target + ", which its layer may not"})
			}
		}
		for _, target := range here.also {
			if !also[target] || here.why == "" {
				t.Errorf("%s: the extra import of %s is not used, or has no reason", p.dir, target)
			}
		}
	}
	for dir := range places {
		if !seen[dir] {
			t.Errorf("places has %s, which is not in the tree", dir)
		}
	}
	judge(t, ruleLayer, found)
}

// TestLayersRefuse holds the table to what it is for.
func TestLayersRefuse(t *testing.T) {
	for _, c := range []struct{ from, to string }{
		{"proto", "matrix"}, {"matrix", "queue"}, {"storage/registry", "coordinator/plan"},
		{"coordinator", "queue/natsq"}, {"coordinator", "agent"}, {"agent", "coordinator"},
		{"agent", "agent/child"}, {"agent/sim", "agent/child"}, {"storage/raftnode", "coordinator"},
		{"queue/natsq", "internal/fleet/natsserver"}, {"cmd/fleetctl", "internal/test/queuetest"},
		{"internal/fleet/devfleet", "internal/test/s3servertest"}, {"coordinator", "internal/test/memq"},
	} {
		if mayImport(places[c.from].layer, places[c.to].layer) {
			t.Errorf("%s may import %s", c.from, c.to)
		}
	}
	for _, c := range []struct{ from, to string }{
		{"matrix", "allocator"}, {"coordinator/plan", "storage/registry"}, {"coordinator", "fit"},
		{"storage/trace/s3x", "storage/trace"}, {"cmd/fleetctl", "queue/natsq"},
	} {
		if !mayImport(places[c.from].layer, places[c.to].layer) {
			t.Errorf("%s may not import %s", c.from, c.to)
		}
	}
}

// kits is where code lies that tests of several packages import. Any other code
// that only tests need is a _test.go file.
const kits = "internal/test/"

func TestKitsAreApart(t *testing.T) {
	for _, p := range load(t).packages {
		shared := strings.HasPrefix(p.dir, kits)
		if shared && !p.helper() {
			t.Errorf("%s stands below %s and not in the layer of tests", p.dir, kits)
		}
		if released := !strings.HasPrefix(p.dir, "internal/"); shared || released || !p.helper() {
			continue
		}
		for _, s := range p.product() {
			if len(s.syntax.Decls) > 0 {
				t.Errorf("%s: code for tests is a _test.go file, or stands below %s where other packages' tests import it", s.path, kits)
			}
		}
	}
}

// impure lists what a pure package never imports: it would let in a clock of
// its own, the network, another process or chance.
var impure = []string{"net", "net/http", "os", "os/exec", "math/rand", "math/rand/v2", "log/slog", "syscall", "context"}

// impureAllowed are the exceptions, with what for.
var impureAllowed = map[string]string{
	"internal/atomicfile os":                 "it writes files for packages of every layer",
	"internal/secret log/slog":               "it says how a logger shows a secret: not at all",
	"coordinator/recovery log/slog":          "it logs the stack of a panic",
	"internal/secret os":                     "it reads a secret's file, and who else may",
	"internal/secret syscall":                "it asks who owns that file",
	"internal/advice/checkruns math/rand/v2": "the sizes of check runs are drawn from a fixed seed",
	"internal/advice/evidence math/rand/v2":  "orders of a stream are drawn from a fixed seed",
	"internal/job/recording math/rand/v2":    "orders of steps are drawn from a fixed seed",
	"queue context":                          "it declares what adapters do, and they block",
	"storage/trace context":                  "its drivers do I/O",
	"storage/trace os":                       "a trace is opened from a spooled file, for Parquet needs to seek",
}

func TestPurePackages(t *testing.T) {
	used := make(map[string]bool)
	for _, p := range load(t).packages {
		if places[family(p.dir)].layer > decisions {
			continue
		}
		found := imports(p.product())
		for _, name := range impure {
			file, ok := found[name]
			key := p.dir + " " + name
			switch {
			case ok && impureAllowed[key] != "":
				used[key] = true
			case ok:
				t.Errorf("%s: a pure package imports %s (key %q)", file, name, key)
			}
		}
		for _, s := range p.product() {
			for _, call := range calls(s, "time", "Now", "Since", "After", "NewTimer", "NewTicker") {
				t.Errorf("%s: a pure package reads the clock", s.where(call))
			}
		}
	}
	for key := range impureAllowed {
		if !used[key] {
			t.Errorf("impureAllowed has %q, which no longer applies", key)
		}
	}
}

func contains(list []string, s string) bool {
	for _, e := range list {
		if e == s {
			return true
		}
	}
	return false
}
