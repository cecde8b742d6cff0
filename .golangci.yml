# The rules for Go code. `make lint` runs them on everything, and `.ci/golangci-lint ./agent/...` on some packages.
# For an exception, end the line with `//nolint:LINTER // the reason`, or add it to the list at the end of this file.
version: "2"

run:
  build-tags: [long, nightly, gpu]
  allow-parallel-runners: true

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false

formatters:
  enable: [gofmt]

linters:
  default: none
  # .golangci-new.yml has more for new code.
  enable: [depguard, forbidigo, funlen, gochecknoinits, govet, nolintlint, reassign, revive, sloglint, staticcheck, unused]

  settings:
    # Every rule whose `files` match a file applies to it. A `pkg` is a prefix, unless it ends in $.
    # Within one list, no prefix may contain another: depguard would check only the longer one.
    depguard:
      rules:
        # The table of layers is a test (internal/test/lint/layers_test.go). These rules add to it.
        services:
          files: ["${base-path}/{agent,coordinator}/**", "!$test"]
          deny:
            - {pkg: github.com/oomfleet/oomfleet/internal/bundled/, desc: &wiring only cmd connects things; declare an interface}
            - {pkg: github.com/oomfleet/oomfleet/internal/queue/natsq, desc: *wiring}
            - {pkg: github.com/oomfleet/oomfleet/storage/raftnode, desc: *wiring}
            - {pkg: github.com/oomfleet/oomfleet/storage/trace/dir, desc: *wiring}
            - {pkg: github.com/oomfleet/oomfleet/storage/trace/s3x, desc: *wiring}
        pure:
          files:
            - "${base-path}/{proto,matrix,storage/registry,storage/trace/snapshot}/**"
            - "${base-path}/agent/{outcome,probe,recorder,runner}/**"
            - "${base-path}/coordinator/{plan,quota,rollout/diff,internal/formulas/envelope}/*.go"
            - "${base-path}/coordinator/{internal/advice,internal/jobs/growth,internal/inventory,tools}/**"
            - "${base-path}/internal/{answers,memory,job/memorymodel,job/reach,job/recording}/**"
            - "${base-path}/cmd/internal/tools/joblog/**"
            - "${base-path}/internal/tools/{lengthfile,memprofile,runtable,timeline}/**"
            - "!$test"
          deny:
            - {pkg: context, desc: &io "a pure package does no I/O; take the data as an argument"}
            - {pkg: log/slog, desc: *io}
            - {pkg: net$, desc: *io}
            - {pkg: net/http$, desc: *io}
            - {pkg: os$, desc: *io}
            - {pkg: os/exec, desc: *io}
            - {pkg: syscall, desc: *io}
        # Package facts reads the registry, and builtin makes one. The two other files hand on a view and name stored values.
        advice:
          files:
            - "${base-path}/coordinator/internal/advice/**"
            - "!${base-path}/coordinator/internal/advice/{facts,builtin}/*.go"
            - "!${base-path}/coordinator/internal/advice/{recommend/index,cover/stored}.go"
            - "!${base-path}/coordinator/internal/advice/recommend/*_test.go" # they test the whole path
          deny:
            - {pkg: github.com/oomfleet/oomfleet/storage/registry, desc: the steps after facts take plain values; add what you need to package facts}
        product:
          files: [$all, "!${base-path}/{cmd/internal/check,internal/test}/**", "!${base-path}/**test/*.go", "!${base-path}/coordinator/internal/test/toyfleet/*.go", "!$test"]
          deny:
            - {pkg: testing, desc: &tests only tests import this}
            - {pkg: github.com/oomfleet/oomfleet/internal/test/, desc: *tests}
            - {pkg: github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet, desc: *tests}
            - {pkg: github.com/anishathalye/porcupine, desc: *tests}
            - {pkg: github.com/chromedp/, desc: *tests}
            - {pkg: go.uber.org/goleak, desc: *tests}
            - {pkg: pgregory.net/rapid, desc: *tests}
        # Each of these libraries stays behind one package, so that it can be replaced in one place.
        libraries:
          files:
            - $all
            - "!${base-path}/{agent/gpu,coordinator/apiserver,internal/memory/fit,internal/queue/natsq,storage/raftnode,storage/trace,storage/trace/s3x}/*.go"
            - "!${base-path}/internal/{base/atomicfile,tools/table,bundled/natsserver,bundled/s3server}/*.go"
            - "!${base-path}/{cmd/internal/check,internal/security/sandbox,coordinator/internal/test/coordinatortest,internal/test}/**"
            - "!$test"
          deny:
            - {pkg: github.com/danielgtaylor/huma, desc: use coordinator/apiserver}
            - {pkg: github.com/ebitengine/purego, desc: use agent/gpu}
            - {pkg: github.com/google/renameio, desc: use internal/base/atomicfile}
            - {pkg: github.com/hashicorp/, desc: use storage/raftnode}
            - {pkg: github.com/landlock-lsm/, desc: use internal/security/sandbox}
            - {pkg: github.com/minio/, desc: use storage/trace/s3x}
            - {pkg: github.com/nats-io/nats-server, desc: use internal/bundled/natsserver}
            - {pkg: github.com/nats-io/nats.go, desc: use internal/queue/natsq}
            - {pkg: github.com/parquet-go/, desc: use storage/trace}
            - {pkg: github.com/versity/, desc: use internal/bundled/s3server}
            - {pkg: github.com/xuri/excelize, desc: use internal/tools/table}
            - {pkg: gonum.org/, desc: use internal/memory/fit}
        everywhere:
          files: [$all]
          deny:
            - {pkg: expvar, desc: use the Prometheus registry that is passed in}
            - {pkg: io/ioutil, desc: use io and os}
            - {pkg: log$, desc: use the slog.Logger that is passed in}
            - {pkg: plugin, desc: it needs cgo}
            - {pkg: unsafe, desc: only bindings to C and to the kernel need it}

    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.Sleep$', msg: "wait for an event, a timer with a context, or a virtual clock"}
        - {pattern: '^testing\.\w+\.Skip(f|Now)?$', msg: a test that cannot run must fail}
        - {pattern: '^context\.(Background|TODO)$', msg: "take the caller's context, or context.WithoutCancel of it"}
        - {pattern: '^fmt\.Print(f|ln)?$', msg: write to the writer that is passed in}
        - {pattern: '^time\.(Now|Since|After|NewTimer|NewTicker)$', msg: a pure package takes the time as an argument}
        - {pattern: '^rand\.(N$|Int|Uint|Float|Norm|Exp|Perm|Shuffle|Read)', msg: a pure package draws from a fixed seed}

    funlen: {lines: 80, statements: -1}

    nolintlint: {require-explanation: true, require-specific: true}

    reassign: {patterns: [".*"]}

    revive:
      rules:
        - {name: argument-limit, arguments: [5], exclude: [TEST]} # four, and a context
        - {name: file-length-limit, arguments: [{max: 400}], exclude: [TEST]}
        - name: exported # types and variables
          arguments: [disable-stuttering-check, disable-checks-on-constants, disable-checks-on-functions, disable-checks-on-methods]
        - {name: package-comments}
        - {name: package-naming, arguments: [{skip-collision-with-go-std: true}]}

    sloglint: {static-msg: true, msg-style: lowercased, no-mixed-args: false}

    # What the staticcheck program checks by default.
    staticcheck:
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]

  exclusions:
    rules:
      # Where the rules do not apply.
      - {linters: [funlen, reassign], path: '_test\.go$'}
      - {linters: [forbidigo], path: '_test\.go$|test/|^cmd/internal/check/|/(fleetsim|fleetbench)/', text: 'context\.|fmt\.Print|a pure package'}
      - {linters: [forbidigo], path: ^cmd/(fleetctl|oomfleet-s3)/, text: 'context\.'}
      - linters: [forbidigo]
        path-except: ^(proto|matrix|storage/registry|agent/outcome|cmd/internal/tools/joblog|coordinator/(plan|quota|rollout/diff|tools|internal/(advice|formulas/envelope|jobs/growth|inventory))|internal/(answers|memory|job/(memorymodel|reach|recording)|tools/(lengthfile|memprofile|runtable|timeline)))/
        text: a pure package
      - {linters: [revive], text: should be of the form} # one comment may describe a group of names

      # These files bind to NVML and to seccomp, for which x/sys has no wrappers.
      - {linters: [depguard], path: ^(agent/gpu/gpu_test|internal/security/sandbox/seccomp)\.go, text: "'unsafe'"}
      # The NVML structs need all fields of the C ones.
      - {linters: [unused], path: ^agent/gpu/nvml\.go, text: field}
      # net/http takes no other logger for its server's errors.
      - {linters: [depguard], path: ^storage/trace/s3x/s3x_test\.go, text: "'log'"}
      # A bad pattern must fail the tests, even if no test uses it.
      - {linters: [depguard], path: ^internal/base/lazyregexp/, text: "'testing'"}
      # nats-server's logger, raft's Dial and the callers of raftnode.Recover pass no context.
      - {linters: [forbidigo], path: ^(internal/bundled/natsserver/logger|storage/raftnode/(stream|recoverpeers))\.go, text: 'context\.'}
      # It hands on the raft library's own messages.
      - {linters: [sloglint], path: ^storage/raftnode/logger\.go}
      # Every program that makes a sandbox must also be its helper, on the main thread.
      - {linters: [gochecknoinits], path: ^internal/security/sandbox/helper\.go}
      # The S3 server prints a banner that no option turns off.
      - {linters: [reassign], path: ^internal/bundled/s3server/, text: Stdout}

      # Findings in files that are older than these checks.
      - {linters: [staticcheck], path: ^coordinator/(plan/lesson|window_test)\.go, text: SA4006}
      - {linters: [staticcheck], path: ^cmd/internal/devfleet/failover_test\.go, text: SA1026}
      - {linters: [staticcheck], path: ^storage/trace/s3x/stall_internal_test\.go, text: ST1008}
      - {linters: [unused], path: ^(internal/memory/fit/compare|cmd/internal/devfleet/world)_test\.go, text: rounding|logged}
