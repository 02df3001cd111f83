# Everything a developer runs. `make help` lists the main targets, which have a comment after ##.

GO      ?= go
TOOLS   := -modfile=internal/tools/go.mod
N       ?= 3

# The lengths of the parts of make faults. Their goal is at most an hour on two processors.
RUNS    ?= 100
ROUNDS  ?= 6
SECONDS ?= 60
KILLS   ?= 20
SPILL   ?= 8
MIGRATIONS ?= 100
SEEDS   ?= 1000
GRAPHS  ?= 4000
TPCH    ?= 3
LEVEL   ?= 15m

# The lengths of the parts of make fuzz.
CASES   ?= 100000
STATEMENTS ?= 20000
FUZZ    ?= 30s

# The length of make flink.
PATTERNS ?= 200

# As released. Tests build the program too; with the same value they use the packages compiled for the tests.
export CGO_ENABLED = 0

.DEFAULT_GOAL := build

.PHONY: help
help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: demo
demo: build ## start a node, and run continuous queries over real data
	@./leat demo

.PHONY: cluster
cluster: build ## run N=3 nodes on this machine, with their data in ./leat-cluster
	deploy/cluster.sh ./leat leat-cluster/$(N) $(N)

.PHONY: build
build: ## build the static binary ./leat (the default)
	@GO="$(GO)" internal/tools/build -o leat ./cmd/leat

# The packages are for Linux and macOS on amd64 and arm64. The same commit gives the same bytes.
.PHONY: dist
dist: ## write archives, Debian packages and Kubernetes manifests to dist/
	GO="$(GO)" deploy/dist.sh dist

# Builds the container image, tagged with its version.
.PHONY: image
image: build
	version=$$(./leat --version | cut -d' ' -f2); \
	docker build --build-arg VERSION="$$version" -t leat -t "leat:$$(echo "$${version#v}" | tr + -)" .

.PHONY: clean
clean: ## remove the output of build and dist
	rm -rf leat dist

# /dev/shm, if it has 8 GiB free and may hold programs. Files and syncs cost the tests much less processor time there.
IN_MEMORY = $(shell grep -qs ' /dev/shm .*noexec' /proc/mounts || \
	df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 && $$4 > 8 * 1024 * 1024 { print "/dev/shm" }')

SMALL_MACHINE = $(filter 1 2,$(shell nproc 2>/dev/null || sysctl -n hw.ncpu))

# The tests of clusters mostly wait, so a small machine runs two more packages beside them.
PACKAGES_AT_ONCE = $(if $(SMALL_MACHINE),-p 4)

# These packages take longest, so they start first.
SLOW_PACKAGES = ./tests/sim ./tests/protocols ./tests/commands ./tests/torture ./connectors/sources/postgres ./tests/...

# make test runs only a selection in these packages, see internal/testenv/slow.go. make test-all runs all their tests.
PACKAGES_WITH_SLOW_TESTS = $(sort $(dir $(shell grep -rlE --include='*_test.go' 'testenv\.(Slow|Count|Stride)\b' .)))

# Most tests have a small heap, and would spend a third of their time on collecting garbage.
FEWER_COLLECTIONS = -exec 'env GOGC=400'

# Compiling takes a third of the time of CI. It is quicker without DWARF, which only debuggers read, and if the compiler
# collects garbage only near 2 GiB. On a small machine the packages keep all processors busy, so each compiler uses one thread.
# These targets have the same flags so that they share the compiled packages.
QUICK_BUILD = -trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=env GOGC=off GOMEMLIMIT=2GiB$(if $(SMALL_MACHINE), GOMAXPROCS=1)'
build demo test test-all check test-clients kafka seeds race test-race simulate planted kills torture migrations oracle flink level: export GOFLAGS := $(QUICK_BUILD) $(shell $(GO) env GOFLAGS)

# The packages in tests have much code that runs only briefly. Without inlining they compile a third faster.
test test-all check test-clients: export GOFLAGS += '-gcflags=leat/tests/...=-dwarf=false -l'

.PHONY: test
test test-all race test-race oracle: export TMPDIR ?= $(or $(IN_MEMORY),/tmp)
test-all: export LEAT_BINARY ?= $(CURDIR)/leat
ifeq ($(PKG)$(RUN),)
test: export LEAT_BINARY ?= $(CURDIR)/leat
test: build ## run the tests, except the slow ones; PKG=./cluster RUN=Name selects some
	$(GO) test -short -tags quick -vet=off $(PACKAGES_AT_ONCE) $(FEWER_COLLECTIONS) -timeout 60m $(SLOW_PACKAGES) ./... # make check vets
	console/e2e/run story sql
else
# The tests that RUN names run in full, even if they are slow. Those that need the program build it themselves.
test:
	$(GO) test $(if $(RUN),-run '$(value RUN)',-short -tags quick) -vet=off $(PACKAGES_AT_ONCE) $(FEWER_COLLECTIONS) -timeout 60m $(or $(PKG),./...)
endif

# This test keeps two processors busy and has a deadline, so nothing runs beside it.
ALONE = ^TestSmallNode$$

.PHONY: test-all
test-all: build ## run the slow tests and all browser tests
	$(GO) test -vet=off $(FEWER_COLLECTIONS) -timeout 60m -run '$(ALONE)' ./tests/torture
	$(GO) test -vet=off $(PACKAGES_AT_ONCE) $(FEWER_COLLECTIONS) -timeout 60m -skip '$(ALONE)' ./tests/torture ./tests/sim $(PACKAGES_WITH_SLOW_TESTS)
	console/e2e/run

ZONES ?= /usr/share/zoneinfo/tzdata.zi

# Embeds the time zone rules of Debian's package tzdata. Run it before each release.
.PHONY: zones
zones:
	dir=$$(mktemp -d) && zic -b slim -d $$dir $(ZONES) && cd $$dir && \
	$(GO) run "$$($(GO) env GOROOT)/lib/time/mkzip.go" $(CURDIR)/codecs/zoneinfo.zip; rm -r $$dir

.PHONY: console
console: ## build the web console (needs npm)
	cd console && npm ci --ignore-scripts --no-audit --no-fund
	$(GO) test ./api -count=1 -run '^TestOpenAPIDocument$$' -openapi "$$PWD/console/openapi.json"
	cd console && ./openapi-typescript openapi.json -o src/api/schema.d.ts && rm openapi.json && npm run build

# It looks for dropped errors in the program. Commands may print without a check: a failed write to the standard output
# fails the command (cli.Session.Text), and one to the standard error cannot be reported.
ERRCHECK = $(GO) tool $(TOOLS) errcheck -ignoretests -exclude internal/tools/errcheck-exclusions.txt

# One run for macOS on arm64 covers both the other system and the other processor. It vets what make test compiles.
# Nothing is linked, so the compiler need not optimise.
VET_PORT = GOOS=darwin GOARCH=arm64 $(GO) vet -tags quick '-gcflags=all=-dwarf=false -N -l'

# It also checks the workflow, and the console and the dbt adapter if Node.js and Python are installed.
.PHONY: check
check: ## check formatting, vet, lint and the rules of tests/arch
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi
	$(GO) mod tidy -diff
	$(GO) vet ./...
	$(GO) tool $(TOOLS) staticcheck ./...
	$(ERRCHECK) $$($(GO) list -deps ./cmd/leat | grep '^leat/' | grep -v '^leat/cmd/internal/')
	$(ERRCHECK) -ignorepkg fmt ./cmd/internal/...
	$(GO) test -vet=off ./tests/arch
	$(VET_PORT) ./...
	$(GO) tool $(TOOLS) actionlint
	console/check
	client/dbt/check

# Random tests have fixed seeds unless LEAT_SEED is set, so that make test has the same result in every run.
faults simulate kills torture migrations oracle fuzz seeds: export LEAT_SEED ?= fresh

SEEDED_PACKAGES = $(sort $(dir $(shell grep -rlE --include='*_test.go' 'testenv\.(Seed|Rand)' .)))

# Runs all tests of the packages that have random ones, with fresh seeds.
# The oracle fails unless some case withdraws a row. One in ninety does, so its usual 200 fresh cases would be too few.
.PHONY: seeds
seeds:
	LEAT_ORACLE_CASES=1000 $(GO) test -vet=off $(FEWER_COLLECTIONS) -count=1 -timeout 60m $(SEEDED_PACKAGES)

# The packages whose goroutines share memory. With the race detector, their short tests have to stay quick and reliable.
CONCURRENT_PACKAGES = ./cluster ./queries/engine/... ./queries/node/... ./log/... ./dataflow/... \
	$(addprefix ./api/,fanout gate groups kafka kafka/coordinator) \
	$(addprefix ./cluster/,batch control disk fsm host members peer raftlog reads repair shards sqltxn state transactions) \
	$(addprefix ./internal/,arrival headroom iolock links memory readscope) \
	$(addprefix ./operators/,running windows) \
	$(addprefix ./queries/,adhoc/internal/tablewrite manage/internal/runner results/view source) \
	$(addprefix ./queries/stored/,catalogue checkpoint decoded)

.PHONY: test-race
test-race: ## run the short tests of concurrent packages with the race detector (needs a C compiler)
	CGO_ENABLED=1 $(GO) test -race -short -vet=off $(FEWER_COLLECTIONS) -timeout 20m $(CONCURRENT_PACKAGES)

# Runs all tests under the race detector, which needs a C compiler.
# With the race detector, the tests of clusters compute rather than wait. So no more packages run at once than usual.
.PHONY: race
race:
	CGO_ENABLED=1 $(GO) test -race -vet=off -timeout 3h $(SLOW_PACKAGES) ./...

# The tests of real processes wait for much of their time, in which the simulation and the oracle compute. These are parts
# of one pipeline, so that an interrupt ends them all. The check of the disk use needs its full rate of writes: each third
# of it has to include several deletions of each log's files.
IN_PAUSES = nice -n 10

.PHONY: faults
faults: ## run the long fault tests (up to an hour)
	@log=$$(mktemp); \
	run() { "$$@" --no-print-directory || echo "make faults: failed"; }; \
	{ run $(IN_PAUSES) $(MAKE) oracle; run $(IN_PAUSES) $(MAKE) simulate; } >$$log.virtual 2>&1 | \
	{ run $(MAKE) level; run $(MAKE) kills; run $(MAKE) torture; run $(MAKE) migrations; } 2>&1 | tee $$log; \
	cat $$log.virtual | tee -a $$log; printf '\nSummary\n'; sed -n 's/^.*summary: //p; /^| disk use/p' $$log | sort; \
	! grep '^make faults: failed' $$log; failed=$$?; rm $$log $$log.virtual; exit $$failed

LONG_RUN = -vet=off -count=1 -timeout 5h -v

# Runs the tests of tests/sim, with RUNS runs of random workloads under ten random faults each.
.PHONY: simulate
simulate:
	LEAT_SIM_RUNS=$(RUNS) $(GO) test ./tests/sim $(LONG_RUN)

# Plants one bug at a time, and checks that the simulation finds it with its fixed seeds. PATCHES names other bugs.
.PHONY: planted
planted:
	GO="$(GO)" tests/sim/planted/run $(PATCHES)

# Kills a single node under load, ROUNDS times and for SECONDS seconds.
.PHONY: kills
kills:
	LEAT_FAULT_ROUNDS=$(ROUNDS) LEAT_FAULT_SECONDS=$(SECONDS) $(GO) test ./tests/commands -run Faults $(LONG_RUN)

# Release 0.8, from which a test upgrades a cluster.
LAST_RELEASE = 249ae9d93

# Injects each fault ROUNDS times into real processes. Nodes that follow Postgres are killed KILLS times, and queries get
# 20 times SPILL MiB of state. RUN='Freezes|Disk' selects tests. It needs root, strace, Java and Maven.
.PHONY: torture
torture:
	@old=$$(mktemp -d); trap 'rm -r $$old' EXIT; \
	git archive $(LAST_RELEASE) | tar -x -C $$old && $(GO) build -C $$old -o leat ./cmd/leat && \
	LEAT_RELEASE_PROGRAM=$$old/leat LEAT_FAULT_ROUNDS=$(ROUNDS) LEAT_SOURCE_KILLS=$(KILLS) \
	LEAT_SPILL_MIB=$(SPILL) LEAT_KAFKA_FAULTS=30 LEAT_KAFKA_RECORDS=1000000 LEAT_KAFKA_BROKERS=3 \
	$(GO) test ./tests/torture -parallel 3 -run '$(RUN)' $(LONG_RUN) && \
	LEAT_RELEASE_PROGRAM=$$old/leat $(GO) test ./tests/oracle -run '^TestEditsAfterAnUpgrade$$' $(LONG_RUN)

# Writes tests/upgrade/testdata again, with the releases that have computed its queries. A data directory has the name
# of its host, so they run under a neutral one.
.PHONY: upgrade-data
upgrade-data:
	@old=$$(mktemp -d); trap 'rm -r $$old' EXIT; \
	for r in 0.3:cc6a6faf 0.4:25bb44a5 0.5:7f81e304 0.6:b79a355e; do \
		mkdir $$old/$${r%:*} && git archive $${r#*:} | tar -x -C $$old/$${r%:*} && \
		$(GO) build -C $$old/$${r%:*} -o $$old/leat-$${r%:*} ./cmd/leat || exit; \
	done; \
	unshare -r -u sh -c 'hostname node && exec "$$@"' - $(GO) test ./tests/upgrade -count 1 -update $$old

# Runs the oracle with SEEDS seeds and GRAPHS graphs, the simulation of transactions, and TPC-H at the scale TPCH.
.PHONY: oracle
oracle:
	@failed=0; run() { env "$$@" $(LONG_RUN) || failed=1; }; \
	run LEAT_ORACLE_CASES=$(SEEDS) $(GO) test ./tests/oracle -run '^Test(Oracle|Tables|Over|Patterns|SQL)$$'; \
	run LEAT_ORACLE_CASES=$$(($(SEEDS) / 4)) $(GO) test ./tests/oracle -run '^TestLogTime$$'; \
	run LEAT_ORACLE_CASES=$$(($(SEEDS) / 2)) $(GO) test ./tests/oracle -run '^TestEdits(OfAlarms|OfGraphs|OfPatterns|OfSQL)?$$'; \
	run LEAT_TRANSACTION_RUNS=$$((5 * $(SEEDS))) $(GO) test ./cluster/transactions -run Simulation; \
	run LEAT_TPCH_SCALE=$(TPCH) $(GO) test ./examples/tpch; \
	run LEAT_ORACLE_CASES=$(GRAPHS) $(GO) test ./tests/oracle -run '^TestGraphs$$'; \
	exit $$failed

# Compares the matches of PATTERNS random patterns with those of Flink SQL. It needs Java and Maven.
.PHONY: flink
flink:
	LEAT_FLINK_PATTERNS=$(PATTERNS) $(GO) test ./tests/oracle -run '^TestPatternsInFlink$$' $(LONG_RUN)

# Replaces the rows of a table under a query for the duration LEVEL, and checks that disk use levels off.
.PHONY: level
level:
	$(GO) run ./tests/bench -rows level -level $(LEVEL)

# The oldest and the newest version of Postgres that sources support.
POSTGRES_VERSIONS ?= 14 18

# Runs MIGRATIONS random migrations under a source. It needs Debian's packages of these versions, or micromamba.
.PHONY: migrations
migrations:
	@for version in $(POSTGRES_VERSIONS); do \
	  LEAT_MIGRATIONS=$(MIGRATIONS) tests/torture/with-postgres $$version \
	    $(GO) test ./tests/torture -run '^TestMigrations$$' -count=1 -timeout 1h -v || exit 1; \
	done

# Runs dbt and each client once, including Connect with Debezium, MirrorMaker and Flink. A client whose runtime is missing
# (Java, Maven, Node.js or Python) is skipped with the reason.
.PHONY: test-clients
test-clients: ## test the clients and tools of Kafka and Postgres (downloads them)
	LEAT_KAFKA_CLIENTS=1 $(GO) test ./tests/protocols -run 'KafkaClient|SQLClient|HTTPClient' -count=1 -timeout 15m -v

# Runs Kafka's clients, the other tests of Kafka's protocol, and those of franz-go.
.PHONY: kafka
kafka:
	LEAT_KAFKA_CLIENTS=1 $(GO) test ./tests/protocols -run 'Kafka|Kcat' -count=1 -timeout 20m -v

# Runs make seeds, CASES random queries against the oracle, STATEMENTS SQL statements against Postgres, and then each
# fuzz target for the duration FUZZ.
.PHONY: fuzz
fuzz: seeds
	LEAT_ORACLE_CASES=$(CASES) $(GO) test ./tests/oracle -count=1 -timeout 4h -v
	LEAT_SQL_STATEMENTS=$(STATEMENTS) $(GO) test ./tests/sql -run TestRandomStatements -count=1 -timeout 4h -v
	LEAT_SQL_CALLS=300 $(GO) test ./queries/sql/scalar -count=1 -timeout 1h -run TestExpressionsAgainstPostgres
	LEAT_OVER_CASES=$(CASES) $(GO) test ./operators/over -count=1 -timeout 2h
	@for pkg in $$($(GO) list ./...); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz'); do \
	    echo "$$pkg $$target"; \
	    $(GO) test $$pkg -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZ) -fuzzminimizetime 20x || exit 1; \
	  done; \
	done

.PHONY: bench
bench: ## run the benchmarks, and write docs/benchmarks.md
	$(GO) run ./tests/bench -write

# Runs the Go benchmarks of the packages.
.PHONY: microbench
microbench:
	$(GO) test ./... -run '^$$' -bench . -benchtime 1s
