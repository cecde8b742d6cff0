package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// dependency is one module of the direct requirements and who imports it.
// One package is the rule; why says what more are for.
type dependency struct {
	module  string
	product []string // packages whose product code imports it
	tests   bool     // any test may import it as well
	why     string
	licence string // permissive or MPL-2.0; never GPL, LGPL or AGPL
	mb      string // what a stripped program grows by when it links this module alone
	use     string
	instead string // what else was tried, and what spoke against it
}

// dependencies must be exactly the direct requirements of go.mod: each is code that
// we answer for and cannot change. The standard library does the rest (slog, net/http,
// errors.Join, synctest); there is no assertion, mock or ORM library. Look at a row
// again when its module has not been released for two years.
var dependencies = []dependency{
	{module: "github.com/anishathalye/porcupine", tests: true, licence: "MIT", mb: "tests",
		use: "finds out whether a history of reads and writes has an order", instead: "by hand: a search that is easy to get wrong"},
	{module: "github.com/chromedp/cdproto", tests: true, licence: "MIT", mb: "tests",
		use: "the words of the browser's protocol: console, network", instead: "chromedp links it anyway"},
	{module: "github.com/chromedp/chromedp", tests: true, licence: "MIT", mb: "tests",
		use: "the page in a real Chromium, without Node.js", instead: "playwright-core: npm, a lock file and a second language"},
	{module: "github.com/danielgtaylor/huma/v2", product: []string{"coordinator/api"}, licence: "MIT", mb: "4.9",
		use: "HTTP API with OpenAPI 3.1 and validation from Go structs", instead: "net/http alone: no OpenAPI; connect: no plain REST paths"},
	{module: "github.com/ebitengine/purego", product: []string{"agent/gpu"}, licence: "Apache-2.0", mb: "0.2",
		use: "NVML without cgo; a missing library is an error", instead: "go-nvml: needs cgo, and a call after a failed start kills the process"},
	{module: "github.com/google/pprof", product: []string{"internal/job/memprofile"}, licence: "Apache-2.0", mb: "not measured",
		use: "writes heap profiles for go tool pprof", instead: "a flame graph viewer of our own"},
	{module: "github.com/google/renameio/v2", product: []string{"internal/atomicfile"}, licence: "Apache-2.0", mb: "0",
		use: "replaces files atomically", instead: "by hand: easy to forget the sync or the cleanup"},
	{module: "github.com/hashicorp/go-hclog", product: []string{"storage/raftnode"}, licence: "MIT", mb: "with raft",
		use: "the logger that raft asks for, handed on to slog", instead: "none: it is in raft's own signature"},
	{module: "github.com/hashicorp/raft", product: []string{"storage/raftnode"}, tests: true, licence: "MPL-2.0", mb: "4.7 with its log",
		use: "the registry's consensus", instead: "etcd's raft: transport and storage would be ours"},
	{module: "github.com/hashicorp/raft-wal", product: []string{"storage/raftnode"}, tests: true, licence: "MPL-2.0", mb: "with raft",
		use: "raft's log; it calls itself experimental, so raftnode adds a checksum to each entry and tests cut and changed logs", instead: "bolt: a quarter of its writes/s, and v2.3.1 does not build with raft 1.8"},
	{module: "github.com/invopop/jsonschema", tests: true, licence: "MIT", mb: "tests",
		use: "holds matrix/schema.json to the Go structs", instead: "a schema by hand drifts"},
	{module: "github.com/klauspost/compress", product: []string{"storage/raftnode"}, tests: true, licence: "BSD-3", mb: "0.7",
		use: "zstd of raft snapshots; Parquet links it anyway", instead: "gzip of the standard library"},
	{module: "github.com/landlock-lsm/go-landlock", product: []string{"internal/job/sandbox"}, tests: true, licence: "MIT; its module psx is used under BSD-3", mb: "not measured",
		use: "guards the user's files in a dry run where namespaces are forbidden", instead: "bubblewrap: refused in Docker and on Ubuntu 24.04, and without overlays before 0.11"},
	{module: "github.com/minio/minio-go/v7", product: []string{"storage/trace/s3x"}, licence: "Apache-2.0", mb: "6.2",
		use: "S3 client of the trace store", instead: "given with the problem"},
	{module: "github.com/nats-io/nats-server/v2", product: []string{"internal/fleet/natsserver"}, tests: true, licence: "Apache-2.0", mb: "15.8",
		use: "queue of `fleetctl dev` and tests, in 13 ms and without Docker", instead: "an external server: tests would skip without it"},
	{module: "github.com/nats-io/nats.go", product: []string{"queue/natsq"}, tests: true, licence: "Apache-2.0", mb: "4.9",
		use: "queue client", instead: "given with the problem"},
	{module: "github.com/nats-io/nkeys", product: []string{"queue/natsq"}, licence: "Apache-2.0", mb: "0",
		use: "the keys of the queue's users", instead: "nats.go links it anyway"},
	{module: "github.com/parquet-go/parquet-go", product: []string{"storage/trace"}, tests: true, licence: "Apache-2.0", mb: "8.9",
		use: "traces that DuckDB, pandas and polars read", instead: "Arrow IPC: as small, read by less; JSON lines: 16 bytes an event for 9"},
	{module: "github.com/pierrec/lz4/v4", product: []string{"storage/trace"}, licence: "BSD-3", mb: "0.1",
		use: "traces whose columns are in LZ4; Parquet links it anyway", instead: "parquet-go's own way through it gives zeros for some pages, and never ends on a broken one"},
	{module: "github.com/prometheus/client_golang", product: []string{"agent", commands, "internal/fleet/node", "coordinator", "coordinator/dispatch", "coordinator/predict", "coordinator/recovery", "coordinator/rollout", "internal/fleet/metric", "storage/raftnode"}, tests: true, licence: "Apache-2.0", mb: "7.1",
		use: "metrics; services, raft node and the command each register their own", instead: "OpenTelemetry: 19 MB more",
		why: "each service registers its own metrics.go with the injected registry; the command serves it"},
	{module: "github.com/prometheus/common", tests: true, licence: "Apache-2.0", mb: "tests",
		use: "reads /metrics as Prometheus does", instead: "client_golang links it anyway"},
	{module: "github.com/prometheus/procfs", product: []string{"agent/child"}, licence: "Apache-2.0", mb: "0",
		use: "processes and control groups in /proc", instead: "client_golang links it anyway"},
	{module: "github.com/santhosh-tekuri/jsonschema/v6", tests: true, licence: "Apache-2.0", mb: "tests",
		use: "the schema accepts and refuses what the parser does", instead: "none reports every violation"},
	{module: "github.com/spf13/cobra", product: []string{"cmd/fleetctl", commands}, why: "main lists the groups of commands", licence: "Apache-2.0", mb: "1.0",
		use: "commands, completion", instead: "kong: 2.2 and no completion; urfave: 1.8"},
	{module: "github.com/spf13/pflag", product: []string{commands}, licence: "BSD-3", mb: "0",
		use: "the flags of cobra, which brings it: names and values of our own", instead: "none: cobra takes no other"},
	{module: "github.com/synadia-io/orbit.go/jetstreamext", product: []string{"queue/natsq"}, licence: "Apache-2.0", mb: "0.01",
		use: "atomic batches: 40 to 50 thousand synced tasks/s", instead: "nats.go alone: 2 thousand/s, and no all-or-nothing"},
	{module: "github.com/tidwall/btree", product: []string{"allocator", "coordinator/plan"}, why: "each keeps an ordered set", licence: "MIT", mb: "not measured",
		use: "the planner's sets, which stay in order while one cell changes; a trace's address ranges", instead: "sorted slices: each change moves half a sweep; container/heap: cannot be read in order"},
	{module: "github.com/vbauerster/mpb/v8", product: []string{commands}, licence: "Unlicense", mb: "0.8",
		use: "progress, quiet when stdout is no terminal", instead: "progressbar: 2.5; bubbletea: 2.1"},
	{module: "github.com/versity/versitygw", product: []string{"internal/fleet/s3server"}, licence: "Apache-2.0", mb: "20.2",
		use: "oomfleet-s3, a program of its own, and tests", instead: "gofakes3 stores multipart uploads corrupted; rclone passes 18 of 24 checks where this passes 22; MinIO's server is AGPL"},
	{module: "github.com/xuri/excelize/v2", product: []string{"internal/table"}, tests: true, licence: "BSD-3", mb: "4.9",
		use: "tables of runs in .xlsx", instead: "xlsxreader: no release since 2024, and a damaged file ends the process; tealeg/xlsx: holds the whole sheet as objects"},
	{module: "golang.org/x/text", product: []string{"internal/plaintext"}, licence: "BSD-3", mb: "with excelize",
		use: "decodes UTF-16 and Windows-1252", instead: "tables of our own"},
	{module: "go.uber.org/goleak", tests: true, licence: "MIT", mb: "tests",
		use: "leaked goroutines", instead: "counting by hand"},
	{module: "go.yaml.in/yaml/v4", product: []string{"internal/fleet/config", "matrix"}, tests: true, licence: "Apache-2.0", mb: "1.1",
		use: "matrix and configuration: every error at once, with lines", instead: "v3: first line only for some; goccy: stops at the first error",
		why: "two kinds of text: the fleet's configuration and the matrix"},
	{module: "golang.org/x/net", tests: true, licence: "BSD-3", mb: "tests",
		use: "runs the sandbox's BPF filter on made-up system calls", instead: "minio-go links it anyway"},
	{module: "golang.org/x/sync", product: []string{"coordinator", "queue/natsq"}, licence: "BSD-3", mb: "0",
		use: "errgroup: goroutines that end with the first error", instead: "a WaitGroup, a channel and a context by hand",
		why: "it extends the standard library's sync"},
	{module: "golang.org/x/sys", product: []string{"internal/job/measure", "internal/job/sandbox", "agent/child", "agent/sim", commands, "internal/fleet/s3server"}, tests: true, licence: "BSD-3", mb: "0.1",
		use: "sub-reaper, process groups, terminal", instead: "syscall: frozen, lacks prctl",
		why: "prctl, process groups and terminal size; the standard library's syscall is frozen"},
	{module: "gonum.org/v1/gonum", product: []string{"fit"}, licence: "BSD-3", mb: "0.6",
		use: "least squares and quantiles of `fit`", instead: "none that does both"},
	{module: "pgregory.net/rapid", tests: true, licence: "MPL-2.0", mb: "tests",
		use: "property tests that shrink and print their seed", instead: "testing/quick: no shrinking"},
}

// direct reads the direct requirements out of go.mod.
func direct(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var modules []string
	for _, m := range regexp.MustCompile(`(?m)^(?:require |\t)(\S+\.\S+) v\S+$`).FindAllStringSubmatch(string(text), -1) {
		modules = append(modules, m[1])
	}
	return modules
}

// owner is the dependency that provides an import path; nil for the standard
// library, for us, and for modules that the table lacks.
func owner(importPath string) *dependency {
	for i := range dependencies {
		if d := &dependencies[i]; importPath == d.module || strings.HasPrefix(importPath, d.module+"/") {
			return d
		}
	}
	return nil
}

func thirdParty(importPath string) bool {
	first, _, _ := strings.Cut(importPath, "/")
	return strings.Contains(first, ".") && importPath != module && !strings.HasPrefix(importPath, module+"/")
}

func TestDependencies(t *testing.T) {
	importers := make(map[string][]string)
	for _, p := range load(t).packages {
		for importPath, file := range imports(p.product()) {
			if !thirdParty(importPath) {
				continue
			}
			d := owner(importPath)
			if d == nil {
				t.Errorf("%s imports %s, which is in no row; a new dependency needs one, with its reason", file, importPath)
				continue
			}
			if p.helper() && d.tests {
				continue
			}
			if !slices.Contains(d.product, family(p.dir)) {
				t.Errorf("%s imports %s; only %v may", file, importPath, d.product)
			}
			importers[d.module] = append(importers[d.module], family(p.dir))
		}
		for importPath, file := range imports(p.tests()) {
			if d := owner(importPath); thirdParty(importPath) && (d == nil || !d.tests && !slices.Contains(d.product, family(p.dir))) {
				t.Errorf("%s: no test here may import %s", file, importPath)
			}
		}
	}
	for _, d := range dependencies {
		for _, dir := range d.product {
			if !slices.Contains(importers[d.module], dir) {
				t.Errorf("%s may import %s and does not; take it out of the row", dir, d.module)
			}
		}
		if len(d.product) > 1 && d.why == "" {
			t.Errorf("%s has %d importers and no reason", d.module, len(d.product))
		}
	}
}

func TestDependenciesAreTheModulesOwn(t *testing.T) {
	required := direct(t)
	if len(required) < 10 {
		t.Fatalf("read only %d requirements out of go.mod", len(required))
	}
	for _, m := range required {
		if !slices.ContainsFunc(dependencies, func(d dependency) bool { return d.module == m }) {
			t.Errorf("go.mod requires %s, which is in no row", m)
		}
	}
	for _, d := range dependencies {
		if !slices.Contains(required, d.module) {
			t.Errorf("%s has a row and is no direct requirement of go.mod", d.module)
		}
		if d.use == "" || d.instead == "" || d.licence == "" || strings.Contains(d.licence, "GPL") {
			t.Errorf("%s needs a use, a reason why nothing else will do, and a licence that is no GPL", d.module)
		}
	}
}
