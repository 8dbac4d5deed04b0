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
# Where make corpus and make pictures write. Empty means their places in the repository.
DOCS_OUT ?=
# A kernel of a point release, as those of the security archive vanish within weeks. Its cloud flavour is the wrong kernel of the same version.
TEST_KITS := debian:6.1.0-47-amd64 debian:6.1.0-47-cloud-amd64

.PHONY: help
help: ## List these targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: setup
setup: ## Install the missing Debian packages
	@scripts/setup

.PHONY: build
build: ## Build the programs into bin/
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...
	@ln -sf afloat-lab-guest bin/lab-guest # its earlier name, which scripts copy and kept labs refer to

.PHONY: manuals
manuals:
	@rm -rf out/afloat out/afloat-agent
	CGO_ENABLED=0 $(GO) run -trimpath ./tools/man out

PREFIX ?= /usr/local

.PHONY: install
install: build manuals ## Install the programs, man pages and examples under DESTDIR and PREFIX (default /usr/local)
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install

.PHONY: uninstall
uninstall: ## Remove the files of make install
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install --uninstall

# The number of commits makes the package of a later build replace that of an earlier one.
PACKAGE_VERSION ?= $(RELEASE)$(if $(BUILD),+$(shell git rev-list --count HEAD 2>/dev/null || echo 0).$(BUILD))

.PHONY: packages
packages: build manuals ## Build afloat, afloat-cli and afloat-agent as .deb and .rpm in bin/
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat afloat-cli afloat-agent

.PHONY: packages-arm64
packages-arm64: manuals ## Build the programs and the same packages for arm64 in bin/arm64/
	CGO_ENABLED=0 GOARCH=arm64 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/arm64/ ./cmd/...
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' BIN=bin/arm64 PACKAGE_ARCH=arm64 scripts/package afloat afloat-cli afloat-agent

.PHONY: kubernetes
kubernetes: ## Build afloat-drain-kubernetes and its packages
	CGO_ENABLED=0 $(GO) -C cmd/afloat-drain-kubernetes build -trimpath -ldflags '-s -w' -o ../../bin/
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat-drain-kubernetes

RELEASE_ARCHES ?= amd64 arm64

.PHONY: release
release: BUILD =
release: ## Build reproducible packages, archives, SBOMs and SHA256SUMS for RELEASE_ARCHES in out/release
	@GO='$(GO)' RELEASE='$(RELEASE)' LDFLAGS='$(LDFLAGS)' ARCHES='$(RELEASE_ARCHES)' scripts/release

.PHONY: test-release
test-release: ## Check that make release gives the same files in two directories (5 minutes)
	$(GO) test -count=1 -tags install -timeout 60m -v -run '^TestRelease$$' ./test/install

.PHONY: test-install
test-install: setup packages kubernetes ## Run the boot test and the demo from each kind of installation; INSTALL=deb, make, go or packages selects one (root, 30 minutes; AFLOAT_INSTALL_DIR keeps a cache)
	$(GO) test -count=1 -tags install -timeout 120m -v -run '^TestInstall$$/$(if $(INSTALL),^$(INSTALL)$$)' ./test/install

.PHONY: test-action-kind
test-action-kind: ## Check that a sample action kind needs at most 6 source files (1 minute)
	$(GO) test -count=1 -tags actionkind -timeout 20m -v ./test/actionkind

.PHONY: test-dnf
test-dnf: setup ## Test package updates against the real dnf and rpm: locks, signatures, failures and kills (root, 2 minutes)
	AFLOAT_DNF=1 $(GO) test -count=1 -timeout 20m ./internal/host/pkgmgr/dnf

.PHONY: test-dnf5
test-dnf5: ## Run those tests and the kernel installations against the real dnf 5, in a Debian chroot (root, 2 minutes)
	scripts/test-dnf5

.PHONY: test-kubernetes
test-kubernetes: setup kubernetes ## Test the drain hooks against a real Kubernetes API server (micromamba, 2 minutes)
	AFLOAT_DRAIN_KUBERNETES=$(CURDIR)/bin/afloat-drain-kubernetes $(GO) -C cmd/afloat-drain-kubernetes test -count=1 -parallel 12 -timeout 30m -v ./realcluster

.PHONY: test-prometheus
test-prometheus: setup build ## Test the metrics gate against a real Prometheus that returns empty, NaN and partial results (5 minutes)
	AFLOAT_SERVER=$(CURDIR)/bin/afloat $(GO) test -count=1 -timeout 20m -run '^TestServices$$' ./internal/cli

.PHONY: test-trivy
test-trivy: ## Test VEX documents against a real trivy (micromamba, 1 minute)
	test -x out/trivy/bin/trivy || micromamba create -y -q -p $(CURDIR)/out/trivy --override-channels -c conda-forge trivy
	AFLOAT_TRIVY=$(CURDIR)/out/trivy/bin/trivy $(GO) test -count=1 -tags trivy -run '^TestTrivy$$' ./internal/model/cve

.PHONY: demo
demo: build ## Patch three virtual machines under load, then watch a bad patch get reverted
	@scripts/setup demo
	bin/afloat lab demo $(if $(AFLOAT_KERNEL),--kernel $(AFLOAT_KERNEL))

.PHONY: test-quick
test-quick: ## Run the unit tests that need no root, packages or guests (3 minutes)
	@scripts/test quick

.PHONY: test
test: setup packages kits ## Run the tests of CI, including a live patch and a reboot on real guests (root, up to 45 minutes)
	@scripts/test all

.PHONY: test-long
test-long: ## Run every other test and benchmark target; resumable. SUITES="cluster lab-reboot" selects some (root, many hours)
	@scripts/test-long $(SUITES)

.PHONY: compat
compat: setup kits packages ## Check that the data, interfaces and agents of earlier releases still work (root, 10 minutes)
	$(GO) test -count=1 -run 'OfLastRelease$$' ./internal/agent/guard ./internal/host/drain ./internal/host/exchange ./internal/server/replace ./internal/server/updates
	AFLOAT_COMPAT=1 $(GO) test -count=1 -timeout 30m ./test/compat
	AFLOAT_SUITE=released $(GO) test -count=1 -timeout 30m -run '^TestReleased' ./test/full

.PHONY: kits
kits: build ## Fetch the kernel kits that the tests use
	@scripts/kits $(TEST_KITS)

.PHONY: lint
lint: ## Run golangci-lint and go vet on Go files added after 5654a0f, and actionlint
	@scripts/lint

.PHONY: check
check: lint test-quick ## Run the linters and the quick tests

.PHONY: bench
bench: setup build ## Run the benchmarks; each figure is a line "bench NAME VALUE UNIT"
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/bench-applier ./tools/bench/applier
	$(GO) run ./tools/bench
	@$(MAKE) --no-print-directory bench-idle bench-plan bench-history bench-reboot

.PHONY: bench-apply
bench-apply: setup build ## Compare the agent's apply with a bare module load, in a guest (4 minutes)
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/bench-applier ./tools/bench/applier
	$(GO) run ./tools/bench -part guest

.PHONY: bench-idle
bench-idle: setup build ## Compare the idle agent's processor time and memory with the node exporter's (3 minutes)
	$(GO) run ./tools/bench/idle

.PHONY: bench-reboot
bench-reboot: setup packages ## Compare a host's time out of rotation for a reboot with a bare reboot, ROUNDS times (root, 10 minutes)
	@set -o pipefail; cd test/full && AFLOAT_SUITE=drain-time AFLOAT_ROUNDS=$(ROUNDS) $(GO) test -count=1 -timeout 60m -v -run '^TestDrainTime$$' | grep -E '^(bench |FAIL|---| )'

# All 978 files take less than an hour on two cores; CORPUS_SAMPLE=200 takes some by a fixed seed.
CORPUS_SAMPLE ?= 0

.PHONY: corpus
corpus: setup build ## Build and load a live patch for each of the 978 files that a Debian update changed (under 1 hour)
	$(GO) run ./tools/corpus -sample $(CORPUS_SAMPLE) -seed 1 -j 2 -o $(if $(DOCS_OUT),$(DOCS_OUT)/corpus.md,tools/corpus/results.md)

.PHONY: second-look
second-look: ## Check 50 live patches of the last corpus run by disassembly (minutes)
	$(GO) run ./tools/secondlook -n 50

.PHONY: patches
# Of the rt kernels the newest whose source package could be had: mirrors drop sources early.
patches: TEST_KITS += debian:6.12.117+deb12-amd64 debian:6.1.0-53-rt-amd64 debian:6.12.107+deb12-rt-amd64
patches: setup build kits ## Build and load the feature and refusal test patches on several kernels (5 minutes)
	AFLOAT_PATCHES=1 $(GO) test -count=1 -p 1 -timeout 40m -v ./test/patches ./internal/builder/kit

SERIES ?= 5.10 6.18 7.3

.PHONY: series
series: ## Run those patches on the oldest and newest kernel series, in Debian chroots (root, 10 minutes)
	@set -e; for s in $(SERIES); do scripts/series $$s; done

.PHONY: bench-gate
bench-gate: ## Measure how often the gate stops good patches, and how early it stops bad ones (minutes)
	$(GO) run ./tools/gatebench

.PHONY: soak
soak: ## Check the invariants on a million random rollouts (under 1 hour)
	@# in its own folder go test shows what is printed at once: how far it is, and which seed broke
	cd internal/sim && GOGC=off GOMEMLIMIT=100MiB AFLOAT_SOAK=1000000 $(GO) test -run '^TestSoak$$' -timeout 120m

.PHONY: year
year: build ## Check that 200 random fleets stay patched for a year without an operator (15 minutes)
	CGO_ENABLED=0 $(GO) build -trimpath -o out/scenario ./tools/scenario
	PATH="$(CURDIR)/bin:$$PATH" GOGC=400 out/scenario -fleets 200

.PHONY: bench-plan
bench-plan: ## Measure the planner and the simulator with a million hosts
	$(GO) test ./internal/engine/plan -run '^$$' -bench Million -benchtime 1x | grep '^bench '
	$(GO) test ./internal/engine/forecast -count=1 -v -run '^TestMakespan' | grep '^bench '
	$(GO) test ./internal/sim -run '^$$' -bench Million -benchtime 1x -timeout 30m | grep '^bench '

TARGET ?= bench-plan
ROUNDS ?= 3

.PHONY: bench-compare
bench-compare: ## Run the benchmark TARGET by turns here and in the commit REF, and print the ratios
	@$(GO) run ./tools/bench/compare -ref '$(REF)' -target '$(TARGET)' -rounds '$(ROUNDS)'

.PHONY: bench-history
bench-history: ## Measure the cost of 500 completed rollouts on a server with 10,000 hosts (minutes)
	$(GO) test ./internal/server -run '^$$' -bench History -benchtime 1x -timeout 60m | grep '^bench '

.PHONY: bench-publish
bench-publish: setup build ## Measure afloat publish with 50 real fixes: cold, with one more, and with nothing new (5 minutes)
	@scripts/kits debian:6.1.0-47-amd64
	@set -o pipefail; $(GO) test ./test/e2e -run '^$$' -bench Publish -benchtime 1x -timeout 60m | grep -E '^(bench |FAIL|---| )'

KPATCH_DIR ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/afloat/bench-kpatch
COLD ?= 1

.PHONY: bench-kpatch
bench-kpatch: setup build ## Build five patches with afloat and with kpatch-build, COLD of them also cold (20 minutes, 6 GB of disk)
	@tools/bench/kpatch/prepare '$(KPATCH_DIR)'
	@$(GO) run ./tools/bench/kpatch -dir '$(KPATCH_DIR)' -cold '$(COLD)'

.PHONY: bench-updates
bench-updates: ## Measure the memory and the query time of pending updates with 100,000 hosts (a minute)
	@set -o pipefail; $(GO) test ./internal/server -run '^$$' -bench Updates -benchtime 1x | grep -E '^(bench |FAIL|---| )'

FLEET ?= 100000

.PHONY: bench-web
bench-web: setup build ## Measure the first opening of each page with FLEET hosts in a real browser (minutes)
	@set -o pipefail; cd test/browser && AFLOAT_HOSTS=$(FLEET) $(GO) test -count=1 -timeout 30m -run '^TestManyHosts$$' -v | grep -E '^(bench|ok|FAIL|---| )'

AGENTS ?= 15000

.PHONY: bench-scale
bench-scale: ## Measure one server with AGENTS real agents (30 minutes, 12 GB); PART=storm omits heartbeats and the cluster
	@set -o pipefail; cd test/attack && AFLOAT_SCALE=$(AGENTS) AFLOAT_SCALE_PART=$(PART) $(GO) test -count=1 -timeout 60m -v -run '^TestScale$$' | grep --line-buffered -v level=

SHARD ?= 1000

.PHONY: shards
shards: ## Test one budget across two shards of SHARD real agents, and 25 simulated shards (10 minutes)
	@set -o pipefail; cd test/attack && AFLOAT_SHARDS=$(SHARD) $(GO) test -count=1 -timeout 30m -run '^TestShards$$' | grep --line-buffered -v level=
	$(GO) test ./internal/sim -run '^$$' -bench Shards -benchtime 1x -timeout 30m

.PHONY: pictures
pictures: setup ## Take the README's screenshots in docs/pictures
	mkdir -p $(or $(DOCS_OUT),$(CURDIR)/docs)/pictures
	AFLOAT_PICTURES=$(or $(DOCS_OUT),$(CURDIR)/docs)/pictures $(GO) test -count=1 -run '^TestPages$$/^(overview|rollout)$$' ./test/browser

.PHONY: attack
attack: setup ## Test a real server and agents against forged reports, floods and a stolen server (5 minutes)
	@mkdir -p out
	@# in its own folder go test shows what a passing test prints
	set -o pipefail; cd test/attack && AFLOAT_ATTACK=all $(GO) test -count=1 -timeout 15m -run '^TestAttacks$$' | tee $(CURDIR)/out/attack.log
	@grep '^attack: ' out/attack.log

CLUSTER ?= 2000

.PHONY: cluster
cluster: setup ## Break each node of a cluster with CLUSTER hosts during a rollout, and test its log 100 times (15 minutes)
	@mkdir -p out
	cd internal/server/store && AFLOAT_RUNS=100 $(GO) test -count=1 -timeout 15m -run '^Test(LogIsLinearizable|ClusterConforms|Ferry)$$'
	set -o pipefail; cd test/attack && AFLOAT_CLUSTER=$(CLUSTER) $(GO) test -count=1 -timeout 15m -run '^TestCluster$$' | tee $(CURDIR)/out/cluster.log | grep --line-buffered -v level=
	@grep '^cluster: rounds' out/cluster.log

CUTS ?= 100

.PHONY: power
power: setup ## Cut the power of a server at CUTS random points, and check for lost writes (root, 10 minutes)
	@mkdir -p out
	set -o pipefail; cd test/power && AFLOAT_POWER=$(CUTS) $(GO) test -count=1 -timeout 20m | tee $(CURDIR)/out/power.log
	@grep '^power: ' out/power.log

HOSTS ?= 300

.PHONY: ansible
ansible: setup ## Join HOSTS hosts to a real server with the Ansible playbook (4 minutes)
	AFLOAT_ANSIBLE=$(HOSTS) $(GO) test -count=1 -timeout 60m -run '^TestScripts$$/^ansible$$' ./internal/cli

SUITE ?= reboot

# In its own folder go test shows at once what the tests print.
.PHONY: lab
lab: setup packages $(if $(filter arm64,$(SUITE)),packages-arm64) ## Run one suite on fully booting guests or containers: make lab SUITE=reboot (root, up to 2 hours)
	@mkdir -p out
	@suite=$(SUITE); cd test/full && AFLOAT_SUITE=$$suite $(GO) test -count=1 -parallel 6 -timeout 120m -v -run "(?i)^Test$${suite//-/}" | tee $(CURDIR)/out/lab.log
	@awk '/^--- PASS/ {p++} /^--- FAIL/ {f++} /^FAIL/ {bad = 1} END {f += bad && !f; printf "lab: %d passed, %d failed\n", p, f; exit f || !p}' out/lab.log
	@sed -En '/^($(SUITE)|$(firstword $(subst -, ,$(SUITE)))): /p' out/lab.log

.PHONY: cves
cves: setup build ## Build one live patch from 49 real CVE fixes, load it, and test a shield (up to 20 minutes)
	@scripts/kits debian:6.1.0-47-amd64
	@mkdir -p out
	@set -o pipefail; cd test/e2e && AFLOAT_CVES=1 $(GO) test -count=1 -timeout 60m -v -run '^Test(CVEs|Shield)$$' | tee $(CURDIR)/out/cves.log
	@grep -E '^(bench|cves)_' out/cves.log

.PHONY: night
night: setup build kits ## Simulate two weeks of faults, and run one night of them on three guests (10 minutes)
	@mkdir -p out
	set -o pipefail; AFLOAT_NIGHT=1 $(GO) test -count=1 -timeout 15m -v -run '^TestNight' ./test/e2e | tee out/night.log
	@grep '^night: ' out/night.log | tail -n 1

.PHONY: fuzz
fuzz: ## Run each fuzz target for FUZZTIME (default 30s)
	@set -e; for f in $$(grep -rl --include='*_test.go' '^func Fuzz' internal api test); do \
	  for t in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$f); do \
	    echo "fuzz $$(dirname $$f) $$t"; $(GO) test ./$$(dirname $$f) -run '^$$' -fuzz "^$$t$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x; \
	  done; done

.PHONY: clean
clean: ## Remove bin/ and out/; keep the kit cache
	rm -rf bin out
