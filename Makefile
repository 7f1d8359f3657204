# Run `make` to list the targets. Each target installs the tools that it needs
# into ./.bin and the Go caches, or names them before it starts (scripts/needs.mk).

SHELL       := /bin/bash
.SHELLFLAGS := -eo pipefail -c

FUZZTIME      ?= 30s
COUNT         ?= 10
SCHEDULES     ?= 3000
FAULTS        ?= 200
STORAGE       ?=
SOAK          ?= 1h
FILES         ?= 1
PAGES         ?= test/console-ui/*.test.mjs
BENCH         ?= .
PRODUCTS      ?= all
DATABASES     ?= mysql galera mysql-5.7 pgbouncer pgpool
RUN           ?= .
SUITES        ?=
PROXY         ?= $(PHAROS_TEST_PROXY)
BIN           := $(CURDIR)/.bin
LINT_VERSION  := v2.16.0
LINT          := $(BIN)/golangci-lint-$(LINT_VERSION)
DEAD_VERSION  := v0.54.0
DEADCODE      := $(BIN)/deadcode-$(DEAD_VERSION)
STAT_VERSION  := v0.0.0-20260929162123-406019bb8b68
STAT          := $(BIN)/benchstat
VULN_VERSION  := v1.11.0
VULN          := $(BIN)/govulncheck-$(VULN_VERSION)
FLOW_VERSION  := v1.7.12
ACTIONLINT    := $(BIN)/actionlint-$(FLOW_VERSION)
ALONE         := $(CURDIR)/scripts/alone
MYSQL_VERSION := 8.4.2
MYSQLD        ?= $(BIN)/mysql-$(MYSQL_VERSION)/bin/mysqld
RELEASES      := $(shell sed -n 's/^const releases = "\(.*\)"/\1/p' test/support/server/releases.go)

include scripts/needs.mk

export GOFLAGS     := $(shell . scripts/goenv 2>/dev/null; echo "$$GOFLAGS")
export CGO_ENABLED := 0
export PATH        := $(PATH):$(BIN)

# PROXY=1 replaces each standalone server of a test with three nodes behind a round-robin proxy.
# It is not exported otherwise, because "make run" would report it as an unsupported setting.
ifneq ($(PROXY)$(PHAROS_TEST_PROXY),)
export PHAROS_TEST_PROXY := $(PROXY)
endif

# Relax the garbage collector for compilers and linters, which spend much of their time in it.
# Servers under test do not use these settings.
GC_ENV := GOGC=400 GOMEMLIMIT=2GiB
# Most tests spend their time waiting, so at least five packages run in parallel.
TEST_JOBS ?= $(shell n=$$(getconf _NPROCESSORS_ONLN); echo $$((n > 5 ? n : 5)))
# $(call tests,ARGUMENTS) runs go test without network access, and then lists the skipped tests.
# The compiler and the linker exit quickly, so they collect garbage only near GOMEMLIMIT. Tests get no
# such limit, because the nodes that share a test's process would raise the alarm memory_high.
tests = GOGC=400 $(ALONE) go test -toolexec 'env $(GC_ENV) GOGC=off' -json -vet=off -timeout $(if $(filter long,$(PHAROS_TESTS)),150m,40m) $(1) | $(BIN)/summary

.PHONY: help modules run build check static format test test-long coredns h2spec race lint vuln fix fuzz bench e2e integrations integrations-prepare ui ui-check ui-types ui-lock e2e-ui timed

help: ## list the targets
	@awk -F ':.*## ' -v first='run demo build test check fix' ' \
		function show(name) { if (name in text) printf "  %-21s %s\n", name, text[name]; delete text[name] } \
		/^[a-z0-9-]+:.*## / { names[++n] = $$1; text[$$1] = $$2 } \
		END { print "Start here:"; m = split(first, lead, " "); for (i = 1; i <= m; i++) show(lead[i]); \
			print "\nOther targets:"; for (i = 1; i <= n; i++) show(names[i]) }' Makefile

run: build ## build and run a server with its data in ./data; pass flags in ARGS
	@exec bin/pharos $(ARGS)

.PHONY: demo
demo: build ## build and run a throwaway server with a sample fleet; pass flags in ARGS
	@exec bin/pharos dev --demo $(ARGS)

build: ## build the static binary ./bin/pharos
	@scripts/build

# Tests run without network access, so this target first downloads their Go modules, including
# those of the releases that the upgrade tests build.
modules:
	@go list -deps -test ./... >/dev/null
	@$(GC_ENV) go build -o $(BIN)/summary ./test/support/summary
	@for commit in $(or $(OLD),$(RELEASES)); do \
		for f in mod sum; do git show $$commit:go.$$f >$(BIN)/older.$$f 2>/dev/null || continue 2; done; \
		go mod download -modfile=$(BIN)/older.mod || echo "warning: failed to download the Go modules of commit $$commit"; \
	done

check: static ## run all checks and tests that need no server; run this before each merge
	@PHAROS_TESTS=check $(call tests,-timeout 10m ./...)

# Run the checks of "make check" without its Go tests, which "make test FULL=1" includes.
static: format ui-check modules lint deadcode

format:
	@files=$$(find . \( -name '.?*' -o -name node_modules \) -prune -o -name '*.go' -exec gofmt -l {} +); \
		[ -z "$$files" ] || { printf 'these files are not formatted; run "make fix":\n%s\n' "$$files"; exit 1; }

# These packages are exhaustive, or mostly test clusters, storage or other products, so they are not compiled without FULL.
FULL_ONLY := cmd/nodetest consistency/raftlog scripts/bench service/config/dbsync \
	$(addprefix test/,approvals backup cluster dns doctor integrations kube migration openapi operate packages preflight) \
	$(addprefix test/,reliability rewrites sdk storage support/mariadb traffic)
test: export PHAROS_TESTS := $(or $(PHAROS_TESTS),$(if $(FULL),,quick))
test: OMITTED = $(if $(filter quick,$(PHAROS_TESTS)),$(FULL_ONLY))
# The proxy affects only the black-box suites, except the one that starts its own clusters.
test: SEPARATE = $(if $(PROXY),test/cluster)
# The slowest packages start first.
test: ALL = $(if $(PROXY),./test/...,./cmd/nodetest ./cmd/node ./test/cluster ./persistence ./test/openapi ./test/... ./service/config/dbsync ./consistency/... ./...)
test: build modules ## run the Go tests, which require only Go; FULL=1 adds clusters, database servers, backups and upgrades; PROXY=1 tests three nodes behind a proxy
	@echo "Compiling and running the tests. Each package is reported when it finishes."
	@$(if $(OMITTED),echo 'Only "make test FULL=1" runs $(OMITTED).')
	@PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos $(call tests,-p $(TEST_JOBS) \
		$(filter-out $(addprefix %/,$(OMITTED) $(SEPARATE)),$(shell go list $(or $(SUITES:%=./test/%),$(ALL)))))

# Unit tests and the servers started by black-box tests write coverage counters to one directory.
# A server that is killed by a test writes no counters.
.PHONY: cover
cover: COVER := $(BIN)/cover
cover: COVER_FLAGS := -coverpkg=./cmd/...,./consistency/...,./controller/...,./middleware/...,./persistence/...,./service/...,./ui/...
cover: modules ## run the Go tests and report statement coverage per package; the profile is .bin/cover/profile.txt
	@rm -rf $(COVER) && mkdir -p $(COVER)/data
	$(GC_ENV) go build $(COVER_FLAGS) -o $(COVER)/pharos ./cmd/pharos
	@PHAROS_TEST_BINARY=$(COVER)/pharos $(call tests,-p $(TEST_JOBS) $(COVER_FLAGS) -exec 'env GOCOVERDIR=$(COVER)/data' ./test/... ./... \
		-args -test.gocoverdir=$(COVER)/data) || status=1; \
		go tool covdata textfmt -i $(COVER)/data -o $(COVER)/profile.txt; scripts/coverage $(COVER)/profile.txt; exit $${status:-0}

test-long: export PHAROS_TESTS := long
test-long: workflows coredns h2spec mysql ## run the extended tests: more storage types, seeds, themes and SDKs, fuzzing, and a short benchmark run
	$(MAKE) test SEPARATE=test/cluster
	$(MAKE) test-cluster
	PHAROS_TESTS= $(MAKE) test FULL=1 PROXY=1
	$(MAKE) test-databases DATABASES=mysql MYSQL_VERSION=9.6.0
	$(MAKE) test-databases
	PHAROS_TESTS= $(MAKE) race
	$(MAKE) fuzz FUZZTIME=1000x # a count, because a time limit can stop a worker mid-input, which is reported as a failure
	scripts/bench/run -seconds 1 -rounds 1 -n 1000 start notice ops auth push databases cluster
	scripts/bench/run -seconds 1 -rounds 1 -n 1000 dns
	scripts/bench/run -seconds 1 -rounds 1 -n 1000 -hold 25s sync
	scripts/bench/run -rounds 1 -n 200 -hold 1s grpc polls
	scripts/bench/run -n 20 stored log abuse
	scripts/bench/run -seconds 1 -rounds 1 -n 200 -hold 1s growth storms
	scripts/bench/run -release= -mysqld $(MYSQLD) -rounds 1 -n 50 -hold 2s legacy
	scripts/bench/run -release= -mysqld $(MYSQLD) -hold 2s anomalies
	scripts/bench/run -release= -rounds 1 -n 100 -hold 1s -ops link,slow3 dubbo
	$(MAKE) e2e usual
	$(MAKE) integrations PRODUCTS=ci
	$(MAKE) integrations PRODUCTS=dubbo-fleet,spring-guard,parsers,java-ai,mcp-wrapper,mcp-router
	$(MAKE) integrations-prepare PRODUCTS=rules-sentinel
	$(MAKE) e2e-ui FILES=2
	PHAROS_TESTS= $(MAKE) e2e-ui FILES=2 PROXY=1
	$(MAKE) sso
	$(MAKE) packages-check kube

# The long form limits interruptions and permits no warning about a slow node, so no other package runs beside it.
.PHONY: test-cluster
test-cluster: export PHAROS_TESTS := long
test-cluster: build modules mysql ## run the long form of the cluster tests, or only the tests that match RUN
	@PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos $(call tests,-count=1 -run '$(RUN)' ./test/cluster)

.PHONY: test-databases
test-databases: build modules $(if $(filter mysql,$(DATABASES)),$(MYSQLD)) ## run the storage tests on each of DATABASES: mysql (the MYSQLD binary), galera, mysql-5.7, pgbouncer, pgpool
ifneq ($(filter mysql,$(DATABASES)),)
	@PHAROS_TEST_MYSQLD=$(MYSQLD) PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos $(call tests,-skip 'Postgre|/PostgreSQL' ./persistence ./test/storage)
endif
	@for product in $(filter-out mysql,$(DATABASES)); do PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos $(GC_ENV) test/support/database/run $$product || status=1; done; exit $${status:-0}

.PHONY: mysql
# Install the MySQL 8 server that the routine tests use, with micromamba.
mysql: $(BIN)/mysql-$(MYSQL_VERSION)/bin/mysqld

# Build the CoreDNS binary that the DNS tests and benchmarks use.
coredns: $(BIN)/coredns

# Build the HTTP/2 conformance tool that the gRPC transport tests use.
h2spec: $(BIN)/h2spec

.PHONY: packages packages-check
packages: ## build all release files in ./dist
	scripts/package

packages-check: modules ## test the image, Compose and the chart; FULL=1 installs, upgrades and removes every package on a clean system; requires root
ifeq ($(FULL),)
	test/packages/prepare short
	PHAROS_PACKAGES=short $(ALONE) go test -vet=off ./test/packages -count=1
else
	test/packages/prepare full
	@for os in darwin windows; do GOOS=$$os go list -deps ./cmd/pharos >/dev/null; done
	PHAROS_PACKAGES=full $(ALONE) go test ./test/packages -count=1 -v -timeout 90m
endif

.PHONY: kube
kube: build modules ## test the image and the Helm chart on a real Kubernetes node, or run only the tests that match RUN; requires root
	test/kube/prepare
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos go test -vet=off -exec $(CURDIR)/test/kube/isolate ./test/kube -run '$(RUN)' -count=1 -parallel 12 -v -timeout 60m

# Ciphers, Raft's encoding and SQLite are not instrumented: they would dominate the run time, and
# their data can be shared only through instrumented callers. Each package runs with -cpu 1 because
# the timers of a synctest bubble share one race detector context, which fails if two threads fire
# them concurrently (golang/go#78156). The detector relies on happens-before order, not on timing.
race: UNINSTRUMENTED = golang.org/x/crypto/blowfish $(addprefix crypto/internal/fips140/,edwards25519 mlkem nistec) github.com/hashicorp/go-msgpack github.com/ncruces/go-sqlite3-wasm
# hashicorp/raft v1.7.3 reads a peer's ID without its lock while the peer's address changes (updateLastAppended).
# The ID stays the same, so this race is harmless. Without intrinsics, the detector still sees Raft's atomic operations.
race: RAFT_FLAGS = '-gcflags=github.com/hashicorp/raft=-race=false -d=ssa/intrinsics/off'
# Code that is not instrumented would otherwise allocate without telling the detector, which then reports races on reused memory.
race: EXPERIMENTS = nosizespecializedmalloc
race: PACKAGES ?= $(addsuffix /...,./cmd ./consistency ./controller ./middleware ./persistence ./service ./ui)
race: modules h2spec ## run the tests of the server's packages, or of PACKAGES, with the race detector
	@CGO_ENABLED=1 GOEXPERIMENT=$(EXPERIMENTS) GORACE=atexit_sleep_ms=0 $(call tests,-race $(UNINSTRUMENTED:%='-gcflags=%/...=-race=false -dwarf=false') $(RAFT_FLAGS) -cpu 1 -parallel 4 $(PACKAGES))

# These packages share state between requests, connections or nodes. "make race" also covers the remaining
# services and cmd/nodetest. The slowest packages start first, and CI runs their tests only with the race detector.
SLOW_SHARED_STATE := cmd/node persistence service/config/dbsync consistency/raftlog service/naming service/config
SHARED_STATE := $(SLOW_SHARED_STATE) cmd/node/... cmd/internal/peerkeys persistence/... consistency/... controller/... middleware/... \
	$(addprefix service/,auth/... base/peers base/records base/store config/listeners console/live dns/resolve nacos3/fuzzy nacos3/lock) \
	$(addprefix service/,naming/health naming/push operations/drain)
.PHONY: race-shared
# Run the race detector on the packages that share state, as CI does.
race-shared:
	@$(MAKE) --no-print-directory race PACKAGES="$(SHARED_STATE:%=./%)"

lint: $(LINT) ## run the linters, including the checks of go vet and go fix
	$(GC_ENV) $(LINT) run ./...
	go mod tidy -diff

# Packages that support tests, and hooks that tests in other packages need.
TEST_ONLY := ^(test|cmd/nodetest|consistency/peer/peertest|service/servicetest|service/base/store/storetest)/| (Node[.]Handler|WithStalls|WithDelays)$$
.PHONY: deadcode
deadcode: $(DEADCODE) ## find functions that neither the binary nor cmd/pharostest reaches
	@all=$$($(GC_ENV) $(DEADCODE) -tags nomsgpack ./test/support/goapi $(addsuffix /...,./cmd ./consistency ./controller ./middleware ./persistence ./service)); \
		dead=$$(grep -Ev '$(TEST_ONLY)' <<<"$$all" || true); \
		[ -z "$$dead" ] || { printf 'delete these functions, or move them to the tests that call them:\n%s\n' "$$dead"; exit 1; }

.PHONY: workflows
workflows: $(ACTIONLINT) ## check the GitHub workflows with actionlint
	$(ACTIONLINT) .github/workflows/*.yml

vuln: $(VULN) ## scan for known vulnerabilities; set VULNDB=file:///dir to use a local copy of the database
	@$(VULN) $(if $(VULNDB),-db $(VULNDB)) ./... || { code=$$?; [ $$code -eq 3 ] || \
		echo "govulncheck did not complete; if its database is unreachable, set VULNDB=file:///dir to use a local copy" >&2; exit $$code; }

fix: $(LINT) ui/node_modules/.stamp ## fix formatting and lint errors, and regenerate reference pages
	cd ui && npm run --silent fix
	go fix ./...
	$(LINT) fmt ./...
	$(LINT) run --fix ./...
	go mod tidy
	go test ./cmd/settings -run TestDocumentation -update
	go test ./cmd/node ./consistency/readiness -run 'Test(Metrics|Readiness)Reference' -update
	go test ./cmd/pharos ./controller/openapi ./service/monitoring/alarm ./service/monitoring/doctor -run '^TestReference$$' -update
	go test ./test/doctor -run TestRulesFollowTheConditions -update
	go test ./service/monitoring/alarm ./service/monitoring/doctor -run TestReference -update

# Only this module's packages are instrumented for fuzzing. With -fuzz, SQLite alone would take many
# minutes to compile.
fuzz: modules ## run each fuzz target for FUZZTIME
	@for dir in $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n1 dirname | sort -u); do \
		$(GC_ENV) go test -vet=off -ldflags '-s -w' -c -gcflags='./...=-d=libfuzzer -dwarf=false' -o $(BIN)/fuzz.test $$dir || exit 1; \
		for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p' $$dir/*_test.go); do \
			echo "== $$dir $$target"; \
			(cd $$dir && $(ALONE) $(BIN)/fuzz.test -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZTIME) -test.fuzzcachedir $(BIN)/fuzz/$$dir) || exit 1; \
		done; \
	done

bench: $(STAT) modules ## run each Go benchmark COUNT times, and compare with .bin/bench.base if it exists
	$(ALONE) go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) ./... | tee $(BIN)/bench.new
	$(STAT) $(wildcard $(BIN)/bench.base) $(BIN)/bench.new

.PHONY: backup-s3
backup-s3: modules ## test S3 backups against SeaweedFS; uses the WEED binary, or installs one with micromamba
	$(if $(WEED),,test -x $(BIN)/seaweedfs/bin/weed || micromamba create -q -y -p $(BIN)/seaweedfs -c conda-forge seaweedfs)
	PHAROS_WEED=$(or $(WEED),$(BIN)/seaweedfs/bin/weed) $(ALONE) go test ./test/backup -run '^TestSeaweedFS$$' -count=1 -v

# The stress tests take from minutes to hours, so each runs only when it is named.
STRESS := crash faults schedules soak restarts backup-kills migration upgrade
.PHONY: stress $(STRESS:%=stress-%)
stress: $(addprefix stress-,$(filter $(STRESS),$(NAME))) ## run the stress test NAME: crash, faults, schedules, soak, restarts, backup-kills, migration, upgrade
	$(if $(filter $(STRESS),$(NAME)),,$(error set NAME to one of: $(STRESS)))

# Kill a process 1,000 times while it publishes configs, and verify the stored data.
stress-crash: modules
	PHAROS_CRASH_ROUNDS=1000 $(ALONE) go test ./persistence -run '^TestCrash$$' -count=1 -v -timeout 60m

# Inject FAULTS random faults into a three-node cluster under load, on every storage type or only on STORAGE (embedded, mariadb, postgresql).
stress-faults: modules
	PHAROS_FAULTS=$(FAULTS) PHAROS_STORAGE=$(STORAGE) $(ALONE) go test ./test/cluster -run '^TestExtendedFaults$$' -count=1 -parallel 3 -v -timeout 24h

# Run SCHEDULES random fault schedules against each in-memory cluster, using simulated time.
stress-schedules: modules
	@for dir in $$(grep -rl --include='*_test.go' 'schedule[.]Each' . | xargs -n1 dirname | sort -u); do \
		PHAROS_SCHEDULES=$(SCHEDULES) $(ALONE) go test -run '^TestSchedules$$' -count=1 -timeout 4h $$dir || exit 1; \
	done

# Run routine operations on three nodes and MySQL 8 for the duration SOAK, and check responses, alarms and growth.
stress-soak: modules mysql
	PHAROS_TESTS=long PHAROS_TEST_STRICT=1 PHAROS_SOAK=$(SOAK) $(ALONE) go test ./test/cluster -run '^TestSoak$$' -count=1 -v -timeout 0

# Test the SDKs and Dubbo while a server or a whole cluster is killed and restarted ten times.
stress-restarts: modules
	PHAROS_SDK=1 PHAROS_TESTS=long go test ./test/sdk -run '^TestPrepare$$' -count=1 -timeout 20m
	PHAROS_SDK=1 PHAROS_TESTS=long PHAROS_RESTARTS=10 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/sdk -run '^TestRestart' -count=1 -v -timeout 20m
	mvn -q -B -f test/integrations/dubbo package
	PHAROS_RESTARTS=10 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/integrations -count=1 -v -timeout 20m

# Kill backups and restores 20 times each, and verify the remaining data.
stress-backup-kills: modules
	PHAROS_KILLS=20 $(ALONE) go test ./test/backup -run '^Test(Kills|Database)$$' -count=1 -v -timeout 30m

# Test migration from every recorded database, and replication between three-node clusters.
stress-migration: modules
	PHAROS_TESTS=long $(ALONE) go test -count=1 ./test/migration

# Test a cluster upgrade under load from each release, or from the commit or tag OLD.
stress-upgrade: modules mysql
	PHAROS_TESTS=long $(if $(OLD),PHAROS_OLD_REF=$(OLD)) $(ALONE) go test ./test/cluster -run '^TestUpgrade' -count=1 -v -timeout 20m

e2e: modules ## test the Java, Go, Node.js and Python SDKs against the server
	PHAROS_SDK=1 go test ./test/sdk -run '^TestPrepare$$' -count=1 -timeout 20m
	PHAROS_SDK=1 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/sdk -count=1 -v -timeout 20m

integrations: integrations-prepare ## test PRODUCTS (all, ci or a list of IDs) through failures of one and three nodes; "all" regenerates the compatibility page
	PHAROS_PRODUCTS=$(PRODUCTS) ALONE_INTERFACE=eth0 $(ALONE) go test ./test/integrations -run '^Test(Products|Examples|JavaOverTLS|DrainUnderSpringCloudLoad|Parsers|LargeLists|DubboFleet|SpringGuard|SpringRepair)$$' -count=1 $(if $(CI),,-v) -timeout 40m

# Download and build PRODUCTS without testing them.
integrations-prepare: modules ui/node_modules/.stamp
	PHAROS_PRODUCTS=$(PRODUCTS) go test ./test/integrations -run '^TestPrepare$$' -count=1 -v -timeout 60m

ui: ui/node_modules/.stamp ## rebuild the console into ui/dist, which is committed
	cd ui && npm run --silent test && npm run --silent build

ui-types: ui/node_modules/.stamp ## regenerate the response schemas and the console's API types from the Go types
	go test ./test/openapi -run '^TestHandlers$$' -update
	cd ui && npm run --silent generate

# Run the console's format, lint and type checks and unit tests, and check that its API types and ui/dist are up to date.
ui-check: ui/node_modules/.stamp
	cd ui && npm run --silent lint && npm run --silent check && npm run --silent types && npm run --silent test

# CI runs only these browser tests, of everyday work. "make test-long" runs all.
MAIN_PAGES := $(patsubst %,test/console-ui/%.test.mjs,tasks configs services shell changes applications secrets nginx daily setup)

e2e-ui: REPORTERS = $(if $(PROXY),$(foreach name,$(if $(MAKE_TERMOUT),spec,tap) ./test/console-ui/proxy-report.mjs,--test-reporter=$(name) --test-reporter-destination=stdout))
e2e-ui: build ui/node_modules/.stamp ## test the console in Debian's Chromium, running FILES test files in parallel; PROXY=1 tests three nodes behind a proxy
	node --input-type=module -e "import { prepare } from './test/console-ui/sdk.mjs'; prepare()"
	$(if $(PROXY),go build -o $(BIN)/proxy ./test/support/proxy)
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos PHAROS_TEST_PROXY_BINARY=$(BIN)/proxy ALONE_INTERFACE=eth0 $(ALONE) \
		node --test --test-concurrency=$(FILES) --test-timeout=900000 $(REPORTERS) $(PAGES)

.PHONY: usual
usual: build modules ui/node_modules/.stamp $(MYSQLD) ## test three nodes on MySQL 8 behind nginx, with curl, the Java 1.x SDK and Chromium; needs an idle machine
	rm -rf $(BIN)/usual
	mvn -q -B -f test/sdk/java dependency:copy-dependencies -DoutputDirectory=$(BIN)/usual
	PHAROS_TEST_MYSQLD=$(MYSQLD) PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos ALONE_INTERFACE=eth0 $(ALONE) node --test --test-timeout=900000 test/usual/usual.test.mjs
	@PHAROS_TEST_IDLE=1 PHAROS_TEST_MYSQLD=$(MYSQLD) PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos $(call tests,-count=1 ./test/cluster -run 'BehindNginx|TestStopDelay|TestUnreadyNodeRelays|TestRestartsBehindHAProxy')

.PHONY: sso
sso: build ui/node_modules/.stamp $(BIN)/dex ## test single sign-on with Keycloak and Dex, and the login policy; requires Java and Maven
	mvn -q -B -f test/sso/java package
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos ALONE_INTERFACE=eth0 $(ALONE) node --test --test-timeout=900000 test/sso/keycloak.test.mjs
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos ALONE_INTERFACE=eth0 $(ALONE) node --test --test-timeout=900000 test/sso/dex.test.mjs
	mvn -q -B -f test/sso/java dependency:copy-dependencies@sdk
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos ALONE_INTERFACE=eth0 $(ALONE) node --test --test-timeout=900000 test/sso/policy.test.mjs

.PHONY: pictures
pictures: build ui/node_modules/.stamp ## regenerate the console screenshots in docs/images; requires Chromium and a Chinese font
	PHAROS_TEST_BINARY=$(CURDIR)/bin/pharos ALONE_INTERFACE=eth0 $(ALONE) node scripts/pictures.mjs

timed: mysql ## measure console latency and how quickly SDKs receive changes and apply rules; run this on an idle machine
	TIMED=1 $(MAKE) e2e
	TIMED=1 $(MAKE) integrations PRODUCTS=rules-sentinel,rules-dubbo,rules-gateway,spring-guard
	TIMED=1 $(MAKE) e2e-ui PAGES="--test-name-pattern=^speed: $$(grep -l "'speed:" test/console-ui/*.test.mjs | xargs)"

# Update the console's lock file after a change to ui/package.json.
ui-lock:
	cd ui && npm install --package-lock-only && node scripts/lock-complete.mjs

ui/node_modules/.stamp: ui/package-lock.json
	cd ui && npm ci --no-audit --no-fund
	touch $@

$(BIN)/coredns: $(wildcard test/dns/coredns/*)
	$(GC_ENV) go build -C test/dns/coredns -ldflags '-s -w' -o $@ .

$(BIN)/h2spec: $(wildcard test/support/h2spec/*)
	$(GC_ENV) go build -C test/support/h2spec -ldflags '-s -w' -o $@ github.com/summerwind/h2spec/cmd/h2spec

$(BIN)/mysql-$(MYSQL_VERSION)/bin/mysqld:
	micromamba create -q -y -p $(BIN)/mysql-$(MYSQL_VERSION) --override-channels -c conda-forge mysql-server=$(MYSQL_VERSION) mysql-client=$(MYSQL_VERSION)

$(BIN)/dex: $(wildcard test/sso/dex/*)
	$(GC_ENV) go build -C test/sso/dex -ldflags '-s -w' -o $@ .

$(LINT):
	GOBIN=$(BIN) $(GC_ENV) go install -ldflags '-s -w' github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION)
	mv $(BIN)/golangci-lint $@

$(DEADCODE):
	GOBIN=$(BIN) $(GC_ENV) go install -ldflags '-s -w' golang.org/x/tools/cmd/deadcode@$(DEAD_VERSION)
	mv $(BIN)/deadcode $@

$(ACTIONLINT):
	GOBIN=$(BIN) $(GC_ENV) go install -ldflags '-s -w' github.com/rhysd/actionlint/cmd/actionlint@$(FLOW_VERSION)
	mv $(BIN)/actionlint $@

$(VULN):
	GOBIN=$(BIN) go install golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION)
	mv $(BIN)/govulncheck $@

$(STAT):
	GOBIN=$(BIN) go install golang.org/x/perf/cmd/benchstat@$(STAT_VERSION)
