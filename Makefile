# afloat: see README.md. Every target sets up what it needs.
SHELL := /bin/bash
GO ?= go
RELEASE := $(shell sed -n 's/^const Release = "\(.*\)"/\1/p' internal/base/version/version.go)
COMMIT ?= $(shell git rev-parse HEAD 2>/dev/null)
# Build metadata, as in 0.1.0+abc1234. It is empty without git, and BUILD= leaves it out.
BUILD ?= $(shell git describe --always --exclude '*' --dirty=.dirty 2>/dev/null)
VERSION_PKG := github.com/afloat-project/afloat/internal/base/version
LDFLAGS = -s -w -X $(VERSION_PKG).commit=$(COMMIT) -X $(VERSION_PKG).metadata=$(BUILD)
FUZZTIME ?= 30s
# Where make corpus and make pictures write their pages.
DOCS_OUT ?= $(CURDIR)/docs
# A kernel of a point release, as those of the security archive vanish within weeks. Its cloud flavour is the wrong kernel of the same version.
TEST_KITS := debian:6.1.0-47-amd64 debian:6.1.0-47-cloud-amd64

.PHONY: help
help: ## this list
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: setup
setup: ## install the Debian packages that are missing (says which)
	@scripts/setup

.PHONY: build
build: ## bin/afloat, bin/afloat-agent and the lab's guest helper
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...
	@ln -sf afloat-lab-guest bin/lab-guest # its earlier name, which scripts copy and kept labs refer to

.PHONY: manuals
manuals:
	@rm -rf out/afloat out/afloat-agent
	CGO_ENABLED=0 $(GO) run -trimpath ./tools/man out

PREFIX ?= /usr/local

.PHONY: install
install: build manuals ## the programs, manual pages and examples, below DESTDIR and PREFIX (default /usr/local)
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install

.PHONY: uninstall
uninstall: ## remove what make install put below the same DESTDIR and PREFIX
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install --uninstall

# The number of commits makes the package of a later build replace that of an earlier one.
PACKAGE_VERSION ?= $(RELEASE)$(if $(BUILD),+$(shell git rev-list --count HEAD 2>/dev/null || echo 0).$(BUILD))

.PHONY: packages
packages: build manuals ## bin/afloat.deb, bin/afloat-cli.deb and bin/afloat-agent.deb, and the same as .rpm
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat afloat-cli afloat-agent

.PHONY: kubernetes
kubernetes: ## bin/afloat-drain-kubernetes and its .deb and .rpm, for nodes of a cluster
	CGO_ENABLED=0 $(GO) -C cmd/afloat-drain-kubernetes build -trimpath -ldflags '-s -w' -o ../../bin/
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat-drain-kubernetes

RELEASE_ARCHES ?= amd64 arm64

.PHONY: release
release: BUILD =
release: ## reproducible packages, archives, SBOMs and SHA256SUMS for RELEASE_ARCHES, in out/release
	@GO='$(GO)' RELEASE='$(RELEASE)' LDFLAGS='$(LDFLAGS)' ARCHES='$(RELEASE_ARCHES)' scripts/release

.PHONY: test-release
test-release: ## make release gives the same files in two different folders (five minutes)
	$(GO) test -count=1 -tags install -timeout 60m -v -run '^TestRelease$$' ./test/install

.PHONY: test-install
test-install: setup packages kubernetes ## each installation runs the boot test and the demo without root; INSTALL=deb, make, go or packages selects (root, 30 minutes)
	$(GO) test -count=1 -tags install -timeout 120m -v -run '^TestInstall$$/$(if $(INSTALL),^$(INSTALL)$$)' ./test/install

.PHONY: test-action-kind
test-action-kind: ## a sample kind of action, added in at most 6 source files, works from the policy to the agent (a minute)
	$(GO) test -count=1 -tags actionkind -timeout 20m -v ./test/actionkind

.PHONY: test-kubernetes
test-kubernetes: setup kubernetes ## bin/afloat-drain-kubernetes against a real API server, which the test installs with micromamba (two minutes)
	AFLOAT_DRAIN_KUBERNETES=$(CURDIR)/bin/afloat-drain-kubernetes $(GO) -C cmd/afloat-drain-kubernetes test -count=1 -parallel 12 -timeout 30m -v ./realcluster

.PHONY: test-prometheus
test-prometheus: setup build ## bin/afloat with patched hosts whose real Prometheus starts to answer empty, NaN and partial (five minutes)
	AFLOAT_SERVER=$(CURDIR)/bin/afloat $(GO) test -count=1 -timeout 20m -run '^TestServices$$' ./internal/cli

.PHONY: test-trivy
test-trivy: ## VEX documents against a real trivy without a network; installs it with micromamba (one minute)
	test -x out/trivy/bin/trivy || micromamba create -y -q -p $(CURDIR)/out/trivy --override-channels -c conda-forge trivy
	AFLOAT_TRIVY=$(CURDIR)/out/trivy/bin/trivy $(GO) test -count=1 -tags trivy -run '^TestTrivy$$' ./internal/model/cve

.PHONY: demo
demo: build ## the main job on real kernels: a fix under traffic, then a bad one that stops itself
	@scripts/setup demo
	bin/afloat lab demo $(if $(AFLOAT_KERNEL),--kernel $(AFLOAT_KERNEL))

.PHONY: test-quick
test-quick: ## unit tests that need no root, packages or guests (three minutes)
	@scripts/test quick

.PHONY: test
test: setup packages kits ## the tests that CI runs, with a live patch and a reboot on real guests (root, at most 45 minutes)
	@scripts/test all

.PHONY: test-long
test-long: ## every other target of this list; resumes after an interruption. SUITES="cluster lab-reboot" selects (root, many hours)
	@scripts/test-long $(SUITES)

.PHONY: compat
compat: setup kits ## stored data and interfaces of earlier releases still work, and so do their agents on real guests (five minutes)
	$(GO) test -count=1 -run 'OfLastRelease$$' ./internal/host/drain ./internal/host/exchange ./internal/server/replace
	AFLOAT_COMPAT=1 $(GO) test -count=1 -timeout 30m ./test/compat

.PHONY: kits
kits: build ## fetch the kits that tests use; without an archive the tests that need them are skipped, and named
	@scripts/kits $(TEST_KITS)

.PHONY: lint
lint: ## golangci-lint and go vet on the Go files that release 5654a0f did not have, and actionlint
	@scripts/lint

.PHONY: check
check: lint test-quick ## what to run before a commit

.PHONY: bench
bench: setup build ## one line per figure: bench NAME VALUE UNIT
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/bench-applier ./tools/bench/applier
	$(GO) run ./tools/bench
	@$(MAKE) --no-print-directory bench-plan bench-history

# All 978 files take less than an hour on two cores; CORPUS_SAMPLE=200 takes some by a fixed seed.
CORPUS_SAMPLE ?= 0

.PHONY: corpus
corpus: setup build ## a live patch from each of the 978 files that Debian changed, built and loaded (under an hour)
	$(GO) run ./tools/corpus -sample $(CORPUS_SAMPLE) -seed 1 -j 2 -o $(DOCS_OUT)/corpus.md

.PHONY: second-look
second-look: ## 50 live patches of the last corpus, compared with the kernel's objects by disassembly alone (minutes)
	$(GO) run ./tools/secondlook -n 50

.PHONY: patches
# Of the rt kernels the newest whose source package could be had: mirrors drop sources early.
patches: TEST_KITS += debian:6.12.117+deb12-amd64 debian:6.1.0-53-rt-amd64 debian:6.12.107+deb12-rt-amd64
patches: setup build kits ## live patches written by hand, one for each feature and each kind of refusal, on several kernels, built and loaded (five minutes)
	AFLOAT_PATCHES=1 $(GO) test -count=1 -p 1 -timeout 40m -v ./test/patches ./internal/builder/kit

SERIES ?= 5.10 6.18 7.3

.PHONY: series
series: ## the same patches on the oldest and the newest series of kernels, in folders of their Debian releases (root, ten minutes)
	@set -e; for s in $(SERIES); do scripts/series $$s; done

.PHONY: bench-gate
bench-gate: ## how often the crash gate stops good patches, and how early bad ones (a few minutes)
	$(GO) run ./tools/gatebench

.PHONY: soak
soak: ## a million random rollouts against what must always hold (under an hour)
	@# in its own folder go test shows what is printed at once: how far it is, and which seed broke
	cd internal/sim && GOGC=off GOMEMLIMIT=100MiB AFLOAT_SOAK=1000000 $(GO) test -run '^TestSoak$$' -timeout 120m

.PHONY: bench-plan
bench-plan: ## planner and simulator at a million hosts
	$(GO) test ./internal/engine/plan -run '^$$' -bench Million -benchtime 1x | grep '^bench '
	$(GO) test ./internal/engine/forecast -count=1 -v -run '^TestMakespan' | grep '^bench '
	$(GO) test ./internal/sim -run '^$$' -bench Million -benchtime 1x -timeout 30m | grep '^bench '

.PHONY: bench-history
bench-history: ## what 500 completed rollouts cost a server with 10,000 hosts (minutes)
	$(GO) test ./internal/server -run '^$$' -bench History -benchtime 1x -timeout 60m | grep '^bench '

FLEET ?= 100000

.PHONY: bench-web
bench-web: setup build ## how fast the pages open with a fleet of FLEET hosts, in a real browser (minutes)
	@set -o pipefail; cd test/attack && AFLOAT_HOSTS=$(FLEET) $(GO) test -count=1 -timeout 30m -run '^TestManyHosts$$' -v | grep -E '^(bench|ok|FAIL|---| )'

AGENTS ?= 15000

.PHONY: bench-scale
bench-scale: ## one server under AGENTS real agents: memory, heartbeats, a rollout, a restart (half an hour, 12 GB)
	@set -o pipefail; cd test/attack && AFLOAT_SCALE=$(AGENTS) $(GO) test -count=1 -timeout 60m -v -run '^TestScale$$' | grep --line-buffered -v level=

SHARD ?= 1000

.PHONY: shards
shards: ## one budget over two shards of SHARD real agents, and over a million simulated hosts in 25 (ten minutes)
	@set -o pipefail; cd test/attack && AFLOAT_SHARDS=$(SHARD) $(GO) test -count=1 -timeout 30m -run '^TestShards$$' | grep --line-buffered -v level=
	$(GO) test ./internal/sim -run '^$$' -bench Shards -benchtime 1x -timeout 30m

# The last line of both is the count; it is shown again, as go test has more to say.
.PHONY: pictures
pictures: setup ## the pictures in docs/pictures, by a real browser
	mkdir -p $(DOCS_OUT)/pictures
	AFLOAT_PICTURES=$(DOCS_OUT)/pictures $(GO) test -count=1 -run '^TestPages$$' ./test/attack

.PHONY: attack
attack: setup ## attacks on a real server and real agents: lies, floods, forged evidence, a stolen server (under five minutes)
	@mkdir -p out
	@# in its own folder go test shows what a passing test prints
	set -o pipefail; cd test/attack && AFLOAT_ATTACK=all $(GO) test -count=1 -timeout 15m -run '^TestAttacks$$' | tee $(CURDIR)/out/attack.log
	@grep '^attack: ' out/attack.log

CLUSTER ?= 2000

.PHONY: cluster
cluster: setup ## three NATS nodes and two servers with CLUSTER hosts, all broken in turn during a rollout; then 100 times the log alone (15 minutes)
	@mkdir -p out
	cd internal/server/store && AFLOAT_RUNS=100 $(GO) test -count=1 -timeout 15m -run '^Test(LogIsLinearizable|ClusterConforms|Ferry)$$'
	set -o pipefail; cd test/attack && AFLOAT_CLUSTER=$(CLUSTER) $(GO) test -count=1 -timeout 15m -run '^TestCluster$$' | tee $(CURDIR)/out/cluster.log | grep --line-buffered -v level=
	@grep '^cluster: rounds' out/cluster.log

CUTS ?= 100

.PHONY: power
power: setup ## cut the power of servers at work at CUTS random places: nothing acknowledged may be lost (root, ten minutes)
	@mkdir -p out
	set -o pipefail; cd test/power && AFLOAT_POWER=$(CUTS) $(GO) test -count=1 -timeout 20m | tee $(CURDIR)/out/power.log
	@grep '^power: ' out/power.log

HOSTS ?= 300

.PHONY: ansible
ansible: setup ## contrib's playbook lets HOSTS hosts join a real server (four minutes)
	AFLOAT_ANSIBLE=$(HOSTS) $(GO) test -count=1 -timeout 60m -run '^TestScripts$$/^ansible$$' ./internal/cli

SUITE ?= reboot

# In its own folder go test shows at once what the tests print.
.PHONY: lab
lab: setup packages ## tests on guests that boot as real machines do, by suite: make lab SUITE=reboot (root, up to two hours each)
	@mkdir -p out
	@suite=$(SUITE); cd test/full && AFLOAT_SUITE=$$suite $(GO) test -count=1 -timeout 120m -v -run "^Test$${suite^}" | tee $(CURDIR)/out/lab.log
	@awk '/^--- PASS/ {p++} /^--- FAIL/ {f++} /^FAIL/ {bad = 1} END {f += bad && !f; printf "lab: %d passed, %d failed\n", p, f; exit f || !p}' out/lab.log

.PHONY: cves
cves: setup build ## from 49 real fixes of CVEs to one live patch on a loaded guest, and a shield (at most 20 minutes on an idle machine)
	@scripts/kits debian:6.1.0-47-amd64
	@mkdir -p out
	@set -o pipefail; cd test/e2e && AFLOAT_CVES=1 $(GO) test -count=1 -timeout 60m -v -run '^Test(CVEs|Shield)$$' | tee $(CURDIR)/out/cves.log
	@grep -E '^(bench|cves)_' out/cves.log

.PHONY: night
night: setup build kits ## two weeks of reboots, power cuts and a bad patch on simulated fleets, and one night on three real kernels (under ten minutes)
	@mkdir -p out
	set -o pipefail; AFLOAT_NIGHT=1 $(GO) test -count=1 -timeout 15m -v -run '^TestNight' ./test/e2e | tee out/night.log
	@grep '^night: ' out/night.log | tail -n 1

.PHONY: fuzz
fuzz: ## every fuzz target for FUZZTIME (default 30s)
	@set -e; for f in $$(grep -rl --include='*_test.go' '^func Fuzz' internal api test); do \
	  for t in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$f); do \
	    echo "fuzz $$(dirname $$f) $$t"; $(GO) test ./$$(dirname $$f) -run '^$$' -fuzz "^$$t$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x; \
	  done; done

.PHONY: clean
clean: ## remove what was built (the kit cache stays)
	rm -rf bin out
