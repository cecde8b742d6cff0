# `make` lists what there is to do. Building, `demo` and `test` need no network beyond
# the Go module proxy. Only the targets with "gpu" or "record" in their name need a GPU.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Go's flags and the seed of the property tests are those of CI; .ci/env explains them.
from_env = $(shell bash -c '. .ci/env 2>/dev/null; echo "$$$(1)"')
export CGO_ENABLED := 0
export GOFLAGS := $(call from_env,GOFLAGS)
export RAPID_SEED ?= 1
# Not exported: the demo and the benchmarks run fleetctl as users do.
FASTGC := GOGC=$(call from_env,GOGC) GOMEMLIMIT=$(call from_env,GOMEMLIMIT)

# VERSION overrides the version in deploy/version.go.
VERSION   ?=
# Tests of leases and elections mostly wait, so one package more runs than there are cores.
TESTFLAGS ?= -timeout 40m -p $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1)
RACEFLAGS ?= -timeout 60m # whole fleets, the detector in each of their processes
FUZZTIME  ?= 10s
FUZZJOBS  ?= 2
PYTHON    ?= python3
SEED      ?= 1
N         ?= 10000
ARCH      ?= $(shell go env GOHOSTARCH)
NFPM      ?= go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
GPU_FILE  ?= docs/measured/h200-esmfold/esmfold-gpu.json

GOBUILD ?= $(FASTGC) go build
# With this tag and -checklinkname=0, `fleetctl run` can read which signals were ignored when it started.
LINK    := -tags linkname -ldflags "-s -w -checklinkname=0 -X main.version=$(VERSION)"

.PHONY: help allocators card-margins build store dist wheel test test-long nightly mutants vulncheck check linters race fuzz bench bench-test bench-fleet bench-plan bench-trace bench-questions bench-reports bench-formulas bench-programs test-gpu demo builtin-record builtin-models gpu gpu-check lint lint-new sim chaos clean

help: ## print this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-11s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/fleetctl, one static-as-can-be program with every role
	$(GOBUILD) $(LINK) -o bin/fleetctl ./cmd/fleetctl

store: ## build bin/oomfleet-s3, the S3 server for a fleet that has none
	$(GOBUILD) $(LINK) -o bin/oomfleet-s3 ./cmd/oomfleet-s3

# What users get is built and checked with at least the Go of go.mod's toolchain line, which has the fixes for known
# vulnerabilities. Go fetches it if needed, even where the environment says GOTOOLCHAIN=local, as that of CI does.
dist wheel vulncheck: export GOTOOLCHAIN := auto

dist: build ## wheel, tarball, .deb, .rpm and the images' files in dist/; also ARCH=arm64
	rm -rf dist
	GOARCH=$(ARCH) $(GOBUILD) $(LINK) -o dist/root/usr/bin/ ./cmd/...
	GOARCH=$(ARCH) $(GOBUILD) $(LINK) -tags linkname,nonvml -o dist/image/usr/bin/ ./cmd/...
	ARCH=$(ARCH) NFPM='$(NFPM)' deploy/package/pack

wheel: build ## only the wheel, with both programs and the Python client, in dist/; also ARCH=arm64
	GOARCH=$(ARCH) $(GOBUILD) $(LINK) -o dist/root/usr/bin/ ./cmd/...
	python3 deploy/package/wheel.py dist/root/usr/bin dist "$$(deploy/package/version "$$(bin/fleetctl version | cut -d ' ' -f 2)")" $(ARCH)

# The packages that take longest start first, so that the others run meanwhile.
SLOWEST := ./storage/raftnode ./coordinator/internal/test/toyfleet ./cmd/fleetctl ./internal/queue/natsq ./coordinator/apiserver \
	./cmd/internal/devfleet ./coordinator/internal/test/oracle ./coordinator/internal/test/histories
test: ## the quick tests, with one whole fleet; no GPU, no Docker
	. .ci/env; go test -vet=off $(TESTFLAGS) $(SLOWEST) ./...

test-long: ## the long tests: more seeds, fleets while their parts die, the web UI in Chromium, real torch; also ONLY=dir
	@.ci/long long $(TESTFLAGS)

nightly: ## the random and the very slow checks: fuzzing, chaos, thousands of simulated fleets, the race detector, old torch; also STAGES="fuzz zoo"
	@.ci/nightly $(STAGES)

# Gremlins limits each test run to a multiple of the first one's time, so that one must not come from the cache.
mutants: ## list the faults that the tests of PKG=./dir miss; the faulty code may delete files, so use a disposable machine
	. .ci/env; GOFLAGS="$$GOFLAGS -count=1" go run github.com/go-gremlins/gremlins/cmd/gremlins@v0.6.0 \
		unleash --timeout-coefficient 20 --output-statuses lct '$(or $(PKG),$(error name a package, as in PKG=./internal/base/backoff))'

vulncheck: ## look for known vulnerabilities with govulncheck; needs its database, or a copy as VULNDB=url
	$(FASTGC) go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 $(if $(VULNDB),-db '$(VULNDB)') ./cmd/...

test-gpu: ## the tests that need this machine's GPU; PYTHON needs torch and transformers
	PYTHON='$(PYTHON)' go test -tags gpu -count=1 -p 1 -timeout 30m $$(grep -rl '^//go:build gpu' --include='*_test.go' . | xargs dirname | sort -u)

check: lint test ## `lint`, then `test`

race: ## the tests of concurrent code, and each process that they start, under the race detector; needs a C compiler
	@.ci/race $(RACEFLAGS)

fuzz: ## every fuzz target for FUZZTIME (10s), FUZZJOBS (2) at a time; also FUZZ=name
	@.ci/fuzz $(FUZZTIME) $(FUZZJOBS) '$(or $(FUZZ),.)'

bench: ## every benchmark, with allocations
	go test -run '^$$' -bench . -benchmem ./...

bench-test: ## processor time of `make test` against that of BESIDE=commit
	@.ci/test-cost '$(BESIDE)'

bench-fleet: build ## processor time of a cell, and how long questions take; also CELLS=esmfold,1000 WINDOW=3m SETTINGS=text BESIDE=commit or program
bench-plan: build ## fleetctl plan against quota recommend --lengths of BESIDE=commit or program
bench-trace: build ## trace what-if and trace boundary against those of BESIDE=commit or program
bench-questions: build ## the slowest quota questions and trace show against those of BESIDE=commit or program
bench-reports: build ## reports a second beside quotas a second, and what the cap's hook costs a job
bench-formulas: build ## waste and cost of formulas on a virtual GPU; PYTHON needs CUDA torch; also JOBS=names MODELS=names EVERYDAY=names ANEW=1 KEEP=folder FOLDER=jobs SIZES=20 AGENTS=2 CLONES=folder BESIDE=commit or program
bench-fleet bench-plan bench-trace bench-questions bench-reports bench-formulas:
	@other='$(abspath $(BESIDE))'; \
	if [ -n "$$other" ] && [ ! -f "$$other" ]; then \
		commit=$$(git rev-parse -q --verify '$(BESIDE)^{commit}') || { echo 'BESIDE is a commit or a program, not $(BESIDE)' >&2; exit 2; }; \
		source=$$(mktemp -d); trap 'rm -rf "$$source"' EXIT; other=$$source/fleetctl; \
		git archive "$$commit" | tar -x -C "$$source"; (cd "$$source" && $(GOBUILD) -o "$$other" ./cmd/fleetctl); \
	fi; \
	if [ $@ = bench-formulas ]; then \
		status=0; \
		if [ -z '$(MODELS)$(EVERYDAY)' ] || [ -n '$(JOBS)$(FOLDER)' ]; then \
			python3 -B cmd/internal/check/formulabench/bench.py --fleetctl bin/fleetctl --beside "$$other" --python '$(PYTHON)' \
				$(if $(FOLDER),--folder '$(FOLDER)') $(if $(SIZES),--sizes $(SIZES)) $(if $(AGENTS),--agents $(AGENTS)) \
				$(if $(CLONES),--clones '$(CLONES)') $(JOBS) || status=$$?; \
		fi; \
		if [ -n '$(MODELS)' ] || [ -z '$(JOBS)$(FOLDER)$(EVERYDAY)' ]; then \
			for program in $$other bin/fleetctl; do \
				echo; echo "$$program:"; \
				python3 -B cmd/internal/check/formulabench/real_models.py --fleetctl "$$program" --python '$(PYTHON)' \
					$(if $(SIZES),--sizes $(SIZES)) $(filter-out all,$(MODELS)) || [ "$$program" = "$$other" ] || status=1; \
			done; \
		fi; \
		if [ -n '$(EVERYDAY)' ] || [ -z '$(JOBS)$(FOLDER)$(MODELS)' ]; then \
			for program in $$other bin/fleetctl; do \
				echo; echo "$$program:"; \
				python3 -B cmd/internal/check/formulabench/everyday.py --fleetctl "$$program" --python '$(PYTHON)' \
					$(if $(AGENTS),--agents $(AGENTS)) $(if $(ANEW),--anew) $(if $(KEEP),--keep '$(KEEP)') \
					$(filter-out all,$(EVERYDAY)) || [ "$$program" = "$$other" ] || status=1; \
			done; \
		fi; \
		exit $$status; \
	fi; \
	go test -vet=off -tags long -run '^$$' -bench '(?i)$(@:bench-%=%)' -benchtime 1x -timeout 0 ./coordinator/internal/test/fleetbench \
		-args -fleetctl "$$PWD/bin/fleetctl" -beside "$$other" $(if $(CELLS),-cells $(CELLS)) $(if $(WINDOW),-window $(WINDOW)) \
		$(if $(SETTINGS),-settings '$(SETTINGS)')

bench-programs: build ## dry-run public programs, fetched from GitHub; PYTHON needs the packages of docs/measured/programs.md; also PROGRAMS=names CLONES=folder
	python3 -B cmd/internal/check/programbench/run_programs.py --fleetctl bin/fleetctl --python '$(PYTHON)' \
		$(if $(CLONES),--clones '$(CLONES)') $(PROGRAMS)

demo: build ## a whole fleet on this machine, one matrix, its boundaries, and at a terminal its page; leaves only bin/ behind
	bin/fleetctl dev --submit deploy/examples/esmfold-small.yaml $$([ -t 0 ] && [ -t 2 ] && echo --stay)

gpu-check: build ## run jobs on the GPU exactly as fleetctl advises; fails on any out-of-memory; also ONLY=regex RESULTS=file
	$(PYTHON) cmd/internal/check/gpucheck/check.py --fleetctl bin/fleetctl --only '$(ONLY)' $(if $(RESULTS),--out '$(RESULTS)')

allocators: ## compare the allocator model with each release of torch, without a GPU, and store recordings; also RELEASES=2.15
	PYTHON=$(PYTHON) .ci/allocators $(RELEASES)

card-margins: ## derive each card's margin for the built-in workloads from dry runs; PYTHONS are whole paths, each with a CUDA build of torch and transformers
	go test -tags long -run '^$$' -bench . -benchtime 1x -timeout 0 ./cmd/internal/check/cardmargins -args $(or $(PYTHONS),$(PYTHON))

builtin-record: ## record and time the built-in workloads on this machine's GPU (an H200), and rebuild their models
	rm -rf bin/builtin-runs
	PYTHONPATH=agent/runner $(PYTHON) -B internal/memory/workloads/generate/record.py bin/builtin-runs
	python3 -B internal/memory/workloads/generate/derive.py bin/builtin-runs

builtin-models: ## rebuild the built-in memory and time models from the committed recordings; needs no GPU
	python3 -B internal/memory/workloads/generate/derive.py

gpu: build ## measure on this machine's GPU into GPU_FILE; PYTHON needs torch and transformers
	@$(PYTHON) -c 'import torch; raise SystemExit(not torch.cuda.is_available())' \
		|| { echo "make gpu: $(PYTHON) has no PyTorch that sees a GPU; nothing was measured" >&2; exit 1; }
	@mkdir -p $(dir $(GPU_FILE)); code=0; \
	bin/fleetctl dev --agent gpu --python $(PYTHON) --submit deploy/examples/esmfold-gpu.yaml --json >$(GPU_FILE).part || code=$$?; \
	if [ $$code -ne 0 ] && [ $$code -ne 3 ]; then rm -f $(GPU_FILE).part; exit $$code; fi; \
	mv $(GPU_FILE).part $(GPU_FILE); echo "measured into $(GPU_FILE)"; \
	if [ $$code -eq 3 ]; then echo "some cells failed; the file says which and why" >&2; fi

sim: ## N (10000) simulated fleet histories from SEED (1) on; also FAULTS, CELLS, AGENTS (coordinator/internal/test/fleetsim/doc.go)
	@go test -count=1 -timeout 12h -run '^TestHistories$$' -v ./coordinator/internal/test/fleetsim \
		-args -seed $(SEED) -n $(N) -faults '$(or $(FAULTS),all)' -cells $(or $(CELLS),0) -agents $(or $(AGENTS),0)

chaos: ## 200 cells while processes are killed, paused and cut off at random; failover times; readers of a growing job; also SEED=n
	@go test -tags long,nightly -count=1 -timeout 20m -v -run '^(TestChaos|TestFailover|TestReadersInChaos)$$' ./cmd/internal/devfleet \
		-args -chaos $(if $(filter-out file,$(origin SEED)),-seed $(SEED)) | \
		awk '/^--- PASS: / { passed++ } !/^=== / { print } END { if (passed != 3) { print "not all three tests ran and passed"; exit 1 } }'

lint: ## golangci-lint, which includes gofmt, vet, staticcheck and, for new code, `lint-new` and errcheck; also PKG=./dir/...
	@.ci/golangci-lint $(PKG)
	@.ci/golangci-lint --config .golangci-new.yml $(PKG)

lint-new: ## in seconds: line length and complexity in new Go code; also PKG=./dir/...
	@.ci/golangci-lint --config .golangci-new.yml --fast-only $(PKG)

linters: ## `lint`, ruff, mypy, C warnings, clang-format and actionlint, in the versions that .ci/linters installs; promtool
	@.ci/linters
	@.ci/alerts

clean: ## remove what make has built
	rm -rf bin dist
