package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// dependency is a direct requirement of go.mod, and the reason for it.
type dependency struct {
	module  string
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
	{module: "github.com/anishathalye/porcupine", licence: "MIT", mb: "tests",
		use: "finds out whether a history of reads and writes has an order", instead: "by hand: a search that is easy to get wrong"},
	{module: "github.com/chromedp/cdproto", licence: "MIT", mb: "tests",
		use: "the words of the browser's protocol: console, network", instead: "chromedp links it anyway"},
	{module: "github.com/chromedp/chromedp", licence: "MIT", mb: "tests",
		use: "the page in a real Chromium, without Node.js", instead: "playwright-core: npm, a lock file and a second language"},
	{module: "github.com/danielgtaylor/huma/v2", licence: "MIT", mb: "4.9",
		use: "HTTP API with OpenAPI 3.1 and validation from Go structs", instead: "net/http alone: no OpenAPI; connect: no plain REST paths"},
	{module: "github.com/ebitengine/purego", licence: "Apache-2.0", mb: "0.2",
		use: "NVML without cgo; a missing library is an error", instead: "go-nvml: needs cgo, and a call after a failed start kills the process"},
	{module: "github.com/google/pprof", licence: "Apache-2.0", mb: "not measured",
		use: "writes heap profiles for go tool pprof", instead: "a flame graph viewer of our own"},
	{module: "github.com/google/renameio/v2", licence: "Apache-2.0", mb: "0",
		use: "replaces files atomically", instead: "by hand: easy to forget the sync or the cleanup"},
	{module: "github.com/hashicorp/go-hclog", licence: "MIT", mb: "with raft",
		use: "the logger that raft asks for, handed on to slog", instead: "none: it is in raft's own signature"},
	{module: "github.com/hashicorp/raft", licence: "MPL-2.0", mb: "4.7 with its log",
		use: "the registry's consensus", instead: "etcd's raft: transport and storage would be ours"},
	{module: "github.com/hashicorp/raft-wal", licence: "MPL-2.0", mb: "with raft",
		use: "raft's log; it calls itself experimental, so raftnode adds a checksum to each entry and tests cut and changed logs", instead: "bolt: a quarter of its writes/s, and v2.3.1 does not build with raft 1.8"},
	{module: "github.com/invopop/jsonschema", licence: "MIT", mb: "tests",
		use: "holds matrix/schema.json to the Go structs", instead: "a schema by hand drifts"},
	{module: "github.com/klauspost/compress", licence: "BSD-3", mb: "0.7",
		use: "zstd of raft snapshots; Parquet links it anyway", instead: "gzip of the standard library"},
	{module: "github.com/landlock-lsm/go-landlock", licence: "MIT; its module psx is used under BSD-3", mb: "not measured",
		use: "guards the user's files in a dry run where namespaces are forbidden", instead: "bubblewrap: refused in Docker and on Ubuntu 24.04, and without overlays before 0.11"},
	{module: "github.com/minio/minio-go/v7", licence: "Apache-2.0", mb: "6.2",
		use: "S3 client of the trace store", instead: "given with the problem"},
	{module: "github.com/nats-io/nats-server/v2", licence: "Apache-2.0", mb: "15.8",
		use: "queue of `fleetctl dev` and tests, in 13 ms and without Docker", instead: "an external server: tests would skip without it"},
	{module: "github.com/nats-io/nats.go", licence: "Apache-2.0", mb: "4.9",
		use: "queue client", instead: "given with the problem"},
	{module: "github.com/nats-io/nkeys", licence: "Apache-2.0", mb: "0",
		use: "the keys of the queue's users", instead: "nats.go links it anyway"},
	{module: "github.com/parquet-go/parquet-go", licence: "Apache-2.0", mb: "8.9",
		use: "traces that DuckDB, pandas and polars read", instead: "Arrow IPC: as small, read by less; JSON lines: 16 bytes an event for 9"},
	{module: "github.com/pierrec/lz4/v4", licence: "BSD-3", mb: "0.1",
		use: "traces whose columns are in LZ4; Parquet links it anyway", instead: "parquet-go's own way through it gives zeros for some pages, and never ends on a broken one"},
	{module: "github.com/prometheus/client_golang", licence: "Apache-2.0", mb: "7.1",
		use: "metrics; services, raft node and the command each register their own", instead: "OpenTelemetry: 19 MB more"},
	{module: "github.com/prometheus/common", licence: "Apache-2.0", mb: "tests",
		use: "reads /metrics as Prometheus does", instead: "client_golang links it anyway"},
	{module: "github.com/prometheus/procfs", licence: "Apache-2.0", mb: "0",
		use: "processes and control groups in /proc", instead: "client_golang links it anyway"},
	{module: "github.com/russross/blackfriday/v2", licence: "BSD-2", mb: "0",
		use: "reads docs/reference for `fleetctl help`", instead: "cobra's man pages link it anyway"},
	{module: "github.com/santhosh-tekuri/jsonschema/v6", licence: "Apache-2.0", mb: "tests",
		use: "the schema accepts and refuses what the parser does", instead: "none reports every violation"},
	{module: "github.com/spf13/cobra", licence: "Apache-2.0", mb: "1.0",
		use: "commands, completion", instead: "kong: 2.2 and no completion; urfave: 1.8"},
	{module: "github.com/spf13/pflag", licence: "BSD-3", mb: "0",
		use: "the flags of cobra, which brings it: names and values of our own", instead: "none: cobra takes no other"},
	{module: "github.com/synadia-io/orbit.go/jetstreamext", licence: "Apache-2.0", mb: "0.01",
		use: "atomic batches: 40 to 50 thousand synced tasks/s", instead: "nats.go alone: 2 thousand/s, and no all-or-nothing"},
	{module: "github.com/tidwall/btree", licence: "MIT", mb: "not measured",
		use: "the planner's sets, which stay in order while one cell changes; a trace's address ranges", instead: "sorted slices: each change moves half a sweep; container/heap: cannot be read in order"},
	{module: "github.com/vbauerster/mpb/v8", licence: "Unlicense", mb: "0.8",
		use: "progress, quiet when stdout is no terminal", instead: "progressbar: 2.5; bubbletea: 2.1"},
	{module: "github.com/versity/versitygw", licence: "Apache-2.0", mb: "20.2",
		use: "oomfleet-s3, a program of its own, and tests", instead: "gofakes3 stores multipart uploads corrupted; rclone passes 18 of 24 checks where this passes 22; MinIO's server is AGPL"},
	{module: "github.com/xuri/excelize/v2", licence: "BSD-3", mb: "4.9",
		use: "tables of runs in .xlsx", instead: "xlsxreader: no release since 2024, and a damaged file ends the process; tealeg/xlsx: holds the whole sheet as objects"},
	{module: "golang.org/x/text", licence: "BSD-3", mb: "with excelize",
		use: "decodes UTF-8 and UTF-16", instead: "tables of our own"},
	{module: "github.com/yuin/gopher-lua", licence: "MIT", mb: "tests",
		use:     "runs the Slurm plugin's shell parser in the quick tests and the fuzzer",
		instead: "the real Lua: `make test` would have to install it, so only a long test uses it"},
	{module: "go.uber.org/goleak", licence: "MIT", mb: "tests",
		use: "leaked goroutines", instead: "counting by hand"},
	{module: "go.yaml.in/yaml/v4", licence: "Apache-2.0", mb: "1.1",
		use: "matrix and configuration: every error at once, with lines", instead: "v3: first line only for some; goccy: stops at the first error"},
	{module: "golang.org/x/net", licence: "BSD-3", mb: "tests",
		use: "runs the sandbox's BPF filter on made-up system calls", instead: "minio-go links it anyway"},
	{module: "golang.org/x/sync", licence: "BSD-3", mb: "0",
		use: "errgroup: goroutines that end with the first error", instead: "a WaitGroup, a channel and a context by hand"},
	{module: "golang.org/x/sys", licence: "BSD-3", mb: "0.1",
		use: "sub-reaper, process groups, terminal", instead: "syscall: frozen, lacks prctl"},
	{module: "golang.org/x/time", licence: "BSD-3", mb: "0",
		use: "the rate of reports that a token may send", instead: "nats-server links it anyway"},
	{module: "gonum.org/v1/gonum", licence: "BSD-3", mb: "0.6",
		use: "least squares and quantiles of `fit`", instead: "none that does both"},
	{module: "mvdan.cc/sh/v3", licence: "BSD-3", mb: "0.7",
		use:     "parses a pod's shell command, to see whether it starts several processes",
		instead: "regular expressions: they cannot tell what is quoted, or in a loop"},
	{module: "pgregory.net/rapid", licence: "MPL-2.0", mb: "tests",
		use: "property tests that shrink and print their seed", instead: "testing/quick: no shrinking"},
}

func TestDependenciesHaveReasons(t *testing.T) {
	var required []string
	direct := regexp.MustCompile(`(?m)^(?:require |\t)(\S+\.\S+) v\S+(?: // [A-Z].*)?$`)
	for _, m := range direct.FindAllStringSubmatch(load(t).texts["go.mod"], -1) {
		required = append(required, m[1])
	}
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
