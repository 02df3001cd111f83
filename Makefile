# Everything a developer runs. `make help` lists it.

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

# As released. Tests build the program too; with the same value they use the packages compiled for the tests.
export CGO_ENABLED = 0

.DEFAULT_GOAL := build

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / {printf "  make %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: demo
demo: build ## start a node, and run continuous queries over real data
	@./leat demo

.PHONY: cluster
cluster: build ## run a cluster of N=3 nodes on this machine, its data in ./leat-cluster/3; 5 and 7 work as well
	deploy/cluster.sh ./leat leat-cluster/$(N) $(N)

.PHONY: build
build: ## build ./leat, a static binary; what make does without a target
	@GO="$(GO)" internal/tools/build -o leat ./cmd/leat
	@mkdir -p bin && ln -sf ../leat bin/leat # the path of scripts written for release 0.1

.PHONY: dist
dist: ## write archives, Debian packages (linux, amd64 and arm64) and Kubernetes manifests to dist/; the same commit gives the same bytes
	GO="$(GO)" deploy/dist.sh dist

.PHONY: image
image: build ## build the container image, tagged with its version
	version=$$(./leat --version | cut -d' ' -f2); \
	docker build --build-arg VERSION="$$version" -t leat -t "leat:$$(echo "$${version#v}" | tr + -)" .

.PHONY: clean
clean: ## remove what make build and make dist have made
	rm -rf leat bin dist

# /dev/shm, if it has 8 GiB free and may hold programs. Files and syncs cost the tests much less processor time there.
IN_MEMORY = $(shell grep -qs ' /dev/shm .*noexec' /proc/mounts || \
	df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 && $$4 > 8 * 1024 * 1024 { print "/dev/shm" }')

SMALL_MACHINE = $(filter 1 2,$(shell nproc 2>/dev/null))

# The tests of clusters mostly wait, so a small machine runs two more packages beside them.
PACKAGES_AT_ONCE = $(if $(SMALL_MACHINE),-p 4)

# These packages take longest, so they start first.
SLOW_PACKAGES = ./tests/sim ./tests/protocols ./tests/commands ./tests/torture ./connectors/sources/postgres ./tests/...

# make test runs only a selection in these packages, see internal/testenv/slow.go. make drills runs all their tests.
DRILLED_PACKAGES = $(sort $(dir $(shell grep -rlE --include='*_test.go' 'testenv\.(Slow|Count|Stride)\b' .)))

# Most tests have a small heap, and would spend a third of their time on collecting garbage.
FEWER_COLLECTIONS = -exec 'env GOGC=400'

# Compiling takes a third of the time of CI. It is quicker without DWARF, which only debuggers read, and if the compiler
# collects garbage only near 2 GiB. On a small machine the packages keep all processors busy, so each compiler uses one thread.
# These targets have the same flags so that they share the compiled packages.
QUICK_BUILD = -trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=env GOGC=off GOMEMLIMIT=2GiB$(if $(SMALL_MACHINE), GOMAXPROCS=1)'
build demo test drills check clients kafka seeds race simulate kills torture migrations oracle level: export GOFLAGS := $(QUICK_BUILD) $(shell $(GO) env GOFLAGS)

.PHONY: test
test drills race oracle: export TMPDIR ?= $(or $(IN_MEMORY),/tmp)
test drills: export LEAT_BINARY ?= $(CURDIR)/leat
test: build ## the tests, without the slow ones
	$(GO) test -short -tags quick -vet=off $(PACKAGES_AT_ONCE) $(FEWER_COLLECTIONS) -timeout 60m $(SLOW_PACKAGES) ./... # make check vets
	console/e2e/run story sql

# This test keeps two processors busy and has a deadline, so nothing runs beside it.
ALONE = ^TestSmallNode$$

.PHONY: drills
drills: build ## all tests of the packages that have slow ones and all browser tests, with one round of each fault
	$(GO) test -vet=off $(FEWER_COLLECTIONS) -timeout 60m -run '$(ALONE)' ./tests/torture
	$(GO) test -vet=off $(PACKAGES_AT_ONCE) $(FEWER_COLLECTIONS) -timeout 60m -skip '$(ALONE)' ./tests/torture ./tests/sim $(DRILLED_PACKAGES)
	console/e2e/run

ZONES ?= /usr/share/zoneinfo/tzdata.zi

.PHONY: zones
zones: ## embed the time zone rules of Debian's package tzdata, before each release
	dir=$$(mktemp -d) && zic -b slim -d $$dir $(ZONES) && cd $$dir && \
	$(GO) run "$$($(GO) env GOROOT)/lib/time/mkzip.go" $(CURDIR)/codecs/zoneinfo.zip; rm -r $$dir

.PHONY: console
console: ## build the web console from its sources, with npm
	cd console && npm ci --ignore-scripts --no-audit --no-fund
	$(GO) test ./api -count=1 -run '^TestOpenAPIDocument$$' -openapi "$$PWD/console/openapi.json"
	cd console && npx openapi-typescript openapi.json -o src/api/schema.d.ts && rm openapi.json && npm run build

.PHONY: check
check: ## format, modules, vet, static analysis, the rules in tests/arch, a build for arm64, and the types and lint of the console and the dbt adapter (need Node.js and Python, or skips them with the reason)
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi
	$(GO) mod tidy -diff
	$(GO) vet ./...
	$(GO) tool $(TOOLS) staticcheck ./...
	$(GO) test -vet=off ./tests/arch
	GOOS=linux GOARCH=arm64 $(GO) build ./...
	console/check
	client/dbt/check

# Random tests have fixed seeds unless LEAT_SEED is set, so that make test has the same result in every run.
faults simulate kills torture migrations oracle fuzz seeds: export LEAT_SEED ?= fresh

SEEDED_PACKAGES = $(sort $(dir $(shell grep -rlE --include='*_test.go' 'testenv\.(Seed|Rand)' .)))

# The oracle fails unless some case withdraws a row. One in ninety does, so its usual 200 fresh cases would be too few.
.PHONY: seeds
seeds: ## all tests of the packages that have random ones, with fresh seeds
	LEAT_ORACLE_CASES=1000 $(GO) test -vet=off $(FEWER_COLLECTIONS) -count=1 -timeout 60m $(SEEDED_PACKAGES)

# With the race detector, the tests of clusters compute rather than wait. So no more packages run at once than usual.
.PHONY: race
race: ## the tests under the race detector (needs a C compiler)
	CGO_ENABLED=1 $(GO) test -race -vet=off -timeout 3h $(SLOW_PACKAGES) ./...

# The tests of real processes wait for much of their time, in which the simulation and the oracle compute. These are parts
# of one pipeline, so that an interrupt ends them all. The check of the disk use needs its full rate of writes: each third
# of it has to include several deletions of each log's files.
IN_PAUSES = nice -n 10

.PHONY: faults
faults: ## make simulate, kills, torture, migrations, oracle and level, and a summary
	@log=$$(mktemp); \
	run() { "$$@" --no-print-directory || echo "make faults: failed"; }; \
	{ run $(IN_PAUSES) $(MAKE) oracle; run $(IN_PAUSES) $(MAKE) simulate; } >$$log.virtual 2>&1 | \
	{ run $(MAKE) level; run $(MAKE) kills; run $(MAKE) torture; run $(MAKE) migrations; } 2>&1 | tee $$log; \
	cat $$log.virtual | tee -a $$log; printf '\nSummary\n'; sed -n 's/^.*summary: //p; /^| disk use/p' $$log | sort; \
	! grep '^make faults: failed' $$log; failed=$$?; rm $$log $$log.virtual; exit $$failed

LONG_RUN = -vet=off -count=1 -timeout 5h -v

.PHONY: simulate
simulate: ## the tests of tests/sim, with RUNS=100 runs of random workloads under ten random faults each
	LEAT_SIM_RUNS=$(RUNS) $(GO) test ./tests/sim $(LONG_RUN)

.PHONY: kills
kills: ## kill a lone node under load, ROUNDS=6 times and for SECONDS=60
	LEAT_FAULT_ROUNDS=$(ROUNDS) LEAT_FAULT_SECONDS=$(SECONDS) $(GO) test ./tests/commands -run Faults $(LONG_RUN)

# Release 0.6, from which a test upgrades a cluster.
LAST_RELEASE = b79a355e

.PHONY: torture
torture: ## the faults of real processes, ROUNDS=6 of each; KILLS=20 of nodes that follow Postgres; 30 beside Apache Kafka; state of 20 times SPILL=8 MiB on disk; RUN='Freezes|Disk' selects tests (needs root, strace, Java and Maven)
	@old=$$(mktemp -d); trap 'rm -r $$old' EXIT; \
	git archive $(LAST_RELEASE) | tar -x -C $$old && $(GO) build -C $$old -o leat ./cmd/leat && \
	LEAT_RELEASE_PROGRAM=$$old/leat LEAT_FAULT_ROUNDS=$(ROUNDS) LEAT_SOURCE_KILLS=$(KILLS) \
	LEAT_SPILL_MIB=$(SPILL) LEAT_KAFKA_FAULTS=30 LEAT_KAFKA_RECORDS=1000000 LEAT_KAFKA_BROKERS=3 \
	$(GO) test ./tests/torture -parallel 3 -run '$(RUN)' $(LONG_RUN)

.PHONY: oracle
oracle: ## the oracle with SEEDS=1000 seeds and GRAPHS=4000 graphs, the simulation of transactions, and TPC-H at the scale TPCH=3
	@failed=0; run() { env "$$@" $(LONG_RUN) || failed=1; }; \
	run LEAT_ORACLE_CASES=$(SEEDS) $(GO) test ./tests/oracle -run '^Test(Oracle|Tables|Over|SQL)$$'; \
	run LEAT_ORACLE_CASES=$$(($(SEEDS) / 4)) $(GO) test ./tests/oracle -run '^TestLogTime$$'; \
	run LEAT_TRANSACTION_RUNS=$$((5 * $(SEEDS))) $(GO) test ./cluster/transactions -run Simulation; \
	run LEAT_TPCH_SCALE=$(TPCH) $(GO) test ./examples/tpch; \
	run LEAT_ORACLE_CASES=$(GRAPHS) $(GO) test ./tests/oracle -run '^TestGraphs$$'; \
	exit $$failed

.PHONY: level
level: ## replace the rows of a table under a query for LEVEL=15m, and check that the use of the disk levels off
	$(GO) run ./tests/bench -rows level -level $(LEVEL)

# The oldest and the newest version of Postgres that sources support.
POSTGRES_VERSIONS ?= 14 18

.PHONY: migrations
migrations: ## MIGRATIONS=100 random migrations under a source, on Postgres 14 and 18 (needs Debian's packages of them, or micromamba)
	@for version in $(POSTGRES_VERSIONS); do \
	  LEAT_MIGRATIONS=$(MIGRATIONS) tests/torture/with-postgres $$version \
	    $(GO) test ./tests/torture -run '^TestMigrations$$' -count=1 -timeout 1h -v || exit 1; \
	done

.PHONY: clients
clients: ## run dbt, each client of Postgres and each of Kafka's clients and tools once, Connect with Debezium, MirrorMaker and Flink included; downloads them (needs Java, Maven, Node.js and Python, or skips them with the reason)
	LEAT_KAFKA_CLIENTS=1 $(GO) test ./tests/protocols -run 'KafkaClient|SQLClient' -count=1 -timeout 15m -v

.PHONY: kafka
kafka: ## make clients, the other tests of Kafka's protocol, and those of franz-go
	LEAT_KAFKA_CLIENTS=1 $(GO) test ./tests/protocols -run 'Kafka|Kcat' -count=1 -timeout 20m -v

.PHONY: fuzz
fuzz: seeds ## make seeds, CASES=100000 random queries against the oracle, STATEMENTS=20000 of SQL against Postgres, then every fuzz target for FUZZ=30s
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
bench: ## measure the node against its ceilings, and write docs/benchmarks.md
	$(GO) run ./tests/bench -write

.PHONY: microbench
microbench: ## the benchmarks of the packages
	$(GO) test ./... -run '^$$' -bench . -benchtime 1s
