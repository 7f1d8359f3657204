# Pharos. `make` lists the targets. Each does all the set-up that it needs; all
# that it installs goes into ./.bin and the Go caches.

SHELL       := /bin/bash
.SHELLFLAGS := -eo pipefail -c

VERSION   ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
FUZZTIME  ?= 30s
COUNT     ?= 10
SCHEDULES ?= 3000
FAULTS    ?= 200
FILES     ?= 1
PAGES     ?= test/console-ui/*.test.mjs
BENCH     ?= .
PRODUCTS  ?= all
BIN       := $(CURDIR)/.bin
LINT_AT   := v2.15.0
LINT      := $(BIN)/golangci-lint-$(LINT_AT)
STAT_AT   := v0.0.0-20260908200009-22c9c6c9d4da
STAT      := $(BIN)/benchstat
VULN_AT   := v1.8.0
VULN      := $(BIN)/govulncheck-$(VULN_AT)
COREDNS   := .bin/coredns
ALONE     := $(CURDIR)/scripts/alone
LDFLAGS   := -s -w -X main.stamped=$(VERSION)

# Without MessagePack, which no client asks for, Gin is half as large. Tests and linters use
# the flags of the shipped binary, so that each package is compiled once.
export GOFLAGS := $(GOFLAGS) -tags=nomsgpack -trimpath
export CGO_ENABLED := 0

.PHONY: help modules run build test race lint vuln fix fuzz bench e2e integrations integrations-prepare restarts crash schedules faults upgrade ui ui-check ui-lock e2e-ui timed

help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.*## /\1\t/p' $(MAKEFILE_LIST)

# Tests run where no packet can leave this machine. What they are built of comes
# first, also that of the earlier build that a cluster is upgraded from.
modules: OLDER = $(or $(OLD),$(shell sed -n 's/^const oldest = "\(.*\)"/\1/p' test/server/older.go))
modules:
	@go list -deps -test ./... >/dev/null
	@mkdir -p $(BIN)
	@for f in mod sum; do git show $(OLDER):go.$$f >$(BIN)/older.$$f 2>/dev/null || exit 0; done; \
		go mod download -modfile=$(BIN)/older.mod || echo "the modules of $(OLDER) are not all here"

run: ## run a server with its data in ./data
	go run ./cmd/pharos

build: ## one static binary, ./bin/pharos
	go build -ldflags "$(LDFLAGS)" -o bin/pharos ./cmd/pharos

.PHONY: packages packages-check packages-trial
packages: ## all files of a release, in ./dist
	scripts/package

packages-check: ## pack the built server; run its image by a compose file and by the chart; needs root
	test/packages/prepare short
	PHAROS_PACKAGES=short $(ALONE) go test -vet=off ./test/packages -count=1

packages-trial: modules ## build all packages; install, upgrade and remove each in a clean root; needs root
	test/packages/prepare full
	@for os in darwin windows; do GOOS=$$os go list -deps ./cmd/pharos >/dev/null; done
	PHAROS_PACKAGES=full $(ALONE) go test ./test/packages -count=1 -v -timeout 90m

test: modules $(COREDNS) ## all tests but those with other languages' SDKs
	go vet ./...
	$(ALONE) go test -vet=off -timeout 20m ./test/... ./... # the long ones first

# The insides of ciphers, of Raft's encoding and of SQLite are not instrumented: they would take most
# of the time, and only their instrumented callers can share them.
race: PLAIN = golang.org/x/crypto/blowfish $(addprefix crypto/internal/fips140/,edwards25519 mlkem nistec) github.com/hashicorp/go-msgpack github.com/ncruces/go-sqlite3-wasm
race: modules $(if $(PACKAGES),,$(COREDNS)) ## the same, or PACKAGES, under the race detector
	CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(ALONE) go test -vet=off -race $(PLAIN:%=-gcflags=%/...=-race=false) -count=1 -timeout 40m $(or $(PACKAGES),./...)

lint: $(LINT) ## what CI refuses
	$(LINT) run ./...
	go fix -diff ./...
	go mod tidy -diff

vuln: $(VULN) ## known vulnerabilities in code that is called; VULNDB=file:///dir is a copy of the database
	@$(VULN) $(if $(VULNDB),-db $(VULNDB)) ./... || { code=$$?; [ $$code -eq 3 ] || \
		echo "govulncheck could not look: its database cannot be reached from here; VULNDB=file:///dir names a copy" >&2; exit $$code; }

fix: $(LINT) ## mend what lint can mend
	go fix ./...
	$(LINT) fmt ./...
	$(LINT) run --fix ./...
	go mod tidy
	go test ./cmd/settings -run TestDocumentation -update

fuzz: modules ## every fuzz target for FUZZTIME
	@for dir in $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n1 dirname | sort -u); do \
		go test -vet=off -ldflags '-s -w' -c -fuzz . -o $(BIN)/fuzz.test $$dir || exit 1; \
		for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p' $$dir/*_test.go); do \
			echo "== $$dir $$target"; \
			(cd $$dir && $(ALONE) $(BIN)/fuzz.test -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZTIME) -test.fuzzcachedir $(BIN)/fuzz/$$dir) || exit 1; \
		done; \
	done

bench: $(STAT) modules ## Go benchmarks, COUNT runs each, beside .bin/bench.base if there is one
	$(ALONE) go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) ./... | tee $(BIN)/bench.new
	$(STAT) $(wildcard $(BIN)/bench.base) $(BIN)/bench.new

schedules: modules ## SCHEDULES random faults in each cluster in memory, under fake time
	@for dir in $$(grep -rl --include='*_test.go' 'schedule[.]Each' . | xargs -n1 dirname | sort -u); do \
		PHAROS_SCHEDULES=$(SCHEDULES) $(ALONE) go test -run '^TestSchedules$$' -count=1 -timeout 4h $$dir || exit 1; \
	done

crash: modules ## kill a publishing process 1,000 times and look at what it left
	PHAROS_CRASH_ROUNDS=1000 $(ALONE) go test ./persistence -run '^TestCrash$$' -count=1 -v -timeout 60m

.PHONY: backup-kills backup-s3
backup-kills: modules ## kill backups and restores 20 times each and look at what they left
	PHAROS_KILLS=20 $(ALONE) go test ./test/backup -run '^Test(Kills|MySQL)$$' -count=1 -v -timeout 30m

backup-s3: modules ## backups against SeaweedFS: the program WEED, or one that micromamba installs
	$(if $(WEED),,test -x $(BIN)/seaweedfs/bin/weed || micromamba create -q -y -p $(BIN)/seaweedfs -c conda-forge seaweedfs)
	PHAROS_WEED=$(or $(WEED),$(BIN)/seaweedfs/bin/weed) $(ALONE) go test ./test/backup -run '^TestSeaweedFS$$' -count=1 -v

faults: modules ## break three real nodes FAULTS times under load and look at what clients get
	PHAROS_FAULTS=$(FAULTS) $(ALONE) go test ./test/cluster -run '^TestFaults$$' -count=1 -v -timeout 24h

upgrade: modules ## roll a cluster of the earlier build OLD, a commit or tag, to this one under load
	$(if $(OLD),PHAROS_OLD_REF=$(OLD)) $(ALONE) go test ./test/cluster -run '^TestUpgrade$$' -count=1 -v -timeout 20m

e2e: ## real SDKs of Java, Go, Node and Python against the built server
	PHAROS_SDK=1 go test ./test/sdk -run '^TestPrepare$$' -count=1 -timeout 20m
	PHAROS_SDK=1 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/sdk -count=1 -v -timeout 20m

integrations: integrations-prepare ## PRODUCTS (all, ci, or ids) through faults of one node and of three; all writes docs/compatibility.md
	PHAROS_PRODUCTS=$(PRODUCTS) ALONE_INTERFACE=eth0 $(ALONE) go test ./test/integrations -run '^TestProducts$$' -count=1 $(if $(CI),,-v) -timeout 40m

integrations-prepare: modules ## only download and build PRODUCTS
	PHAROS_PRODUCTS=$(PRODUCTS) go test ./test/integrations -run '^TestPrepare$$' -count=1 -v -timeout 60m

restarts: modules ## real SDKs and Dubbo while the server, or three at once, is killed and started ten times
	PHAROS_SDK=1 go test ./test/sdk -run '^TestPrepare$$' -count=1 -timeout 20m
	PHAROS_SDK=1 PHAROS_RESTARTS=10 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/sdk -run '^TestRestart$$' -count=1 -v -timeout 20m
	mvn -q -B -f test/integrations/dubbo package
	PHAROS_RESTARTS=10 ALONE_INTERFACE=eth0 $(ALONE) go test ./test/integrations -count=1 -v -timeout 20m

ui: ui/node_modules/.stamp ## the console anew into ui/dist, which is committed
	cd ui && npm run --silent test && npm run --silent build

ui-check: ## whether ui/dist belongs to the sources, and how large it is
	node ui/scripts/seal.mjs --check

e2e-ui: ui/node_modules/.stamp ## the console in Debian's Chromium, against the built binary, FILES test files at a time
	mkdir -p $(BIN)
	go build -ldflags '-s -w' -o $(BIN)/pharos-console-test ./cmd/pharos
	node --input-type=module -e "import { prepare } from './test/console-ui/sdk.mjs'; prepare()"
	PHAROS_BIN=$(BIN)/pharos-console-test ALONE_INTERFACE=eth0 $(ALONE) node --test --test-concurrency=$(FILES) --test-timeout=900000 $(PAGES)

timed: ## on an idle machine: how fast the console reacts, and how soon clients obey rules
	TIMED=1 $(MAKE) integrations PRODUCTS=rules-sentinel,rules-dubbo,rules-gateway
	TIMED=1 $(MAKE) e2e-ui PAGES="--test-name-pattern=^speed: $$(grep -l "'speed:" test/console-ui/*.test.mjs | xargs)"

ui-lock: ## the lock file of the console after a change of ui/package.json
	cd ui && npm install --package-lock-only && node scripts/lock-complete.mjs

ui/node_modules/.stamp: ui/package-lock.json
	cd ui && npm ci --no-audit --no-fund
	touch $@

$(COREDNS): $(wildcard test/dns/coredns/*)
	go build -C test/dns/coredns -o $(CURDIR)/$@ .

$(LINT):
	GOBIN=$(BIN) go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_AT)
	mv $(BIN)/golangci-lint $@

$(VULN):
	GOBIN=$(BIN) go install golang.org/x/vuln/cmd/govulncheck@$(VULN_AT)
	mv $(BIN)/govulncheck $@

$(STAT):
	GOBIN=$(BIN) go install golang.org/x/perf/cmd/benchstat@$(STAT_AT)

# Moves from all recorded databases, and replication between clusters of three.
.PHONY: migration
migration:
	PHAROS_TEST_MIGRATION=full scripts/alone go test -count=1 ./test/migration
