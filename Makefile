# Targets for contributors; CONTRIBUTING.md explains when to use them. test, build and cross need only Go.
GO ?= go
# Packages that are tested at a time. Many tests wait for timeouts, so two cores have room for more than two.
PARALLEL ?= 3
FUZZTIME ?= 10s
TESTFLAGS ?=
BENCHTIME ?= 1s
ROUNDS ?= 1
SEED ?= 1
PAIRS ?= 10
# Go caches a package once for each set of flags, so all targets use those of the scripts.
export CGO_ENABLED = 0
override GOFLAGS := $(shell export GO='$(GO)' GOFLAGS="$(GOFLAGS)"; . .ci/flags; echo "$$GOFLAGS")
export GOFLAGS

.PHONY: build test race interop nemesis bench fuzz lint cross release

OUT ?= klamm
build:
	@test -e $(OUT) || echo 'The first build takes a few minutes, and later ones take seconds.' >&2
	$(GO) build -ldflags '-s -w' -o $(OUT) ./cmd/klamm

# The web console's files are committed, so only a change to them needs this, and Node.
.PHONY: console
console:
	cd internal/service/console/web && npm ci --no-audit --no-fund && npm run build
	$(GO) test ./internal/service/console -run TestBuiltFilesAreCurrent -record

# Every test runs, but the seeded ones try fewer seeds unless FULL=1. Lint vets the tree, and checks the packages without tests.
HAS_TESTS = '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}'
# These packages mostly wait. They come first, so that the others fill that time, and no core idles at the end.
WAITING = ./internal/cli ./internal/testing/testcluster ./internal/service/sql ./internal/service/connect \
	./internal/testing/released ./internal/testing/survivors ./streams
test:
	$(GO) test -p $(PARALLEL) -vet=off $(if $(FULL),,-short) $(TESTFLAGS) $$($(GO) list -f $(HAS_TESTS) $(WAITING) ./...)

# Lint, the tests of the packages that have changed since a commit, and their new and changed tests 20 times under load.
.PHONY: check
SINCE ?= HEAD
check:
	.ci/check $(SINCE) $(STEPS)

RACE ?= ./...
RACE_GO = CGO_ENABLED=1 $(GO)
race: # the race detector needs cgo and a C compiler
	$(RACE_GO) test -race -p $(PARALLEL) $(TESTFLAGS) $(RACE)

# Compiles what race needs, without linking or running it.
.PHONY: race-packages
race-packages:
	$(RACE_GO) list -race -export -deps -test $(RACE) >/dev/null

interop:
	interop/install
	interop/run

nemesis: build # a cluster of three processes under every fault, then random pairs of faults; needs root for most of them
	interop/install nemesis new-clients
	$(GO) run ./interop/broker/nemesis -klamm ./$(OUT) -pairs $(PAIRS)
	$(GO) run ./interop/broker/nemesis -klamm ./$(OUT) -pairs $(PAIRS) -clients java,librdkafka,franz-go
	$(GO) run ./interop/broker/nemesis -klamm ./$(OUT) -pairs $(PAIRS) -nodes 5 -balancer

bench:
	$(GO) test -p 1 -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) ./internal/...
	bench/run $(ROUNDS)

fuzz:
	GO="$(GO)" FUZZTIME=$(FUZZTIME) .ci/fuzz

lint:
	GO="$(GO)" .ci/lint

cross:
	GO="$(GO)" .ci/cross

release: # binaries, packages, an image, a Helm chart, an SBOM and checksums, in dist/
	GO="$(GO)" release/build

# Tests that take too long for .ci/run. Run them before a release and after changes to how data is stored.
# Another run continues with the steps that have not passed for this commit. STEPS='race crash' chooses among the steps in .ci/long.
.PHONY: long crash
long:
	.ci/long $(STEPS)

# The full crash test of the log: a million crash points, and bugs that are put in on purpose; 10 to 30 minutes on two cores.
# SEED=N continues where another run ended.
crash:
	$(GO) test -v ./internal/storage/commitlog -run 'CrashPoints|CatchesMutants' -crash.mutants -crash.points=1000000 -crash.seed=$(SEED) -timeout 0

# Clusters under random faults in virtual time: `make sim SIMTIME=100h SEED=1`. It ends at the first failure, and says where the history is.
# SIMFLAGS=-faults=oldCopy,absence chooses among the faults in internal/testing/sim/operator.go.
# SIMFLAGS=-plain leaves out transactions, share groups and streams groups, and is three times as fast.
# SIMFLAGS=-tiered gives every cluster a store that fails, instead of about one in three.
.PHONY: sim
SIMTIME ?= 10m
sim:
	$(GO) test -vet=off -tags synctests ./internal/testing/sim -v -count=1 -timeout 0 -simtime $(SIMTIME) -seed $(SEED) $(SIMFLAGS)

# Clusters of up to 300 nodes in virtual time: the traffic of an idle broker, and then each fault once. The tests collect garbage
# rarely, so this one gets a limit on its memory.
.PHONY: scale
NODES ?= 3,30,300
scale:
	GOMEMLIMIT=12GiB $(GO) test -vet=off -tags synctests ./internal/testing/sim -run LargeClusters -v -count=1 -timeout 0 \
		-nodes $(NODES) -seed $(SEED) $(SIMFLAGS)

# Stream applications and SQL queries against a batch, in virtual time: `make oracle SEED=1 SEEDS=500`.
# ORACLEFLAGS='-only=REGEXP' chooses scenarios by their description, -say prints what happens, and -for=1m runs for that long.
# The memory grows by about 25 MB with each scenario, so oracle-batches runs its 5,000 seeds in 25 processes.
.PHONY: oracle oracle-batches schedules
SEEDS ?= 200
oracle:
	$(GO) test -vet=off -tags synctests ./internal/testing/sim/oracle -run TestSeeds -v -count=1 -timeout 0 \
		-seed $(SEED) -seeds $(SEEDS) $(ORACLEFLAGS)

oracle-batches:
	for seed in $$(seq $(SEED) 200 $$(($(SEED) + 4800))); do $(MAKE) oracle SEED=$$seed SEEDS=200 || exit 1; done

# The oracle's topologies without brokers, in schedules that a seed replays exactly: `make schedules CASES=1 SCHEDULES=10000 SEED=7`.
CASES ?= 10000
SCHEDULES ?= 1
schedules:
	$(GO) test -vet=off ./streams/internal/inmemory -run TestEachSchedule -v -count=1 -timeout 0 \
		-case $(SEED) -cases $(CASES) -schedules $(SCHEDULES)

# Seeded materialized views against their pull queries, at every commit and under crashes: `make views CASES=1 SEED=7`.
.PHONY: views
views:
	$(GO) test -vet=off ./internal/sql -run ViewEquals -v -count=1 -timeout 0 -views.seed $(SEED) -views $(CASES)
