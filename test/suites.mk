# The table of suites and benchmarks. An entry is "NAME: PREREQUISITES ## DESCRIPTION" and its commands.
# make NAME runs one, make suites lists them, and make test-long runs them all in this order.
# docs/contributing/testing.md has their durations, and docs/performance.md the main results and the hardware.
# The comment above an entry has further results, which only contributors need.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' test/suites.mk)

# Defaults of the suites' variables.
AGENTS ?= 15000
CLUSTER ?= 2000
COLD ?= 1
# 0 means all files. CORPUS_SAMPLE=200 takes some by a fixed seed.
CORPUS_SAMPLE ?= 0
CUTS ?= 100
# Where corpus and pictures write. Empty means their places in the repository.
DOCS_OUT ?=
# Further flags for the programs of bench-build, bench-apply, bench-call, bench-idle and bench-gate.
FLAGS ?=
FLEET ?= 100000
FUZZTIME ?= 30s
HOSTS ?= 300
# A real system for the stock suite: a root file system, as a directory or tar archive.
IMAGE ?=
KPATCH_DIR ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/afloat/bench-kpatch
ROUNDS ?= 3
SEED ?= 1
SERIES ?= 5.10 6.18 7.3
SHARD ?= 1000
SUITE ?= reboot

# $(call run,DIR,TESTS,TIMEOUT) runs the tests whose names match TESTS. In its own folder, go test shows their output at once.
run = $(GO) -C $1 test -count=1 -run '^$2$$' -timeout $3
# $(call benchmark,DIR,NAME) runs a Go benchmark once.
benchmark = $(GO) -C $1 test -run '^$$' -bench $2 -benchtime 1x -timeout 60m
# Filters of their output. figures fails if there are none, as after a skip. log keeps it in out/NAME.log.
figures = awk '/^bench / {n++} /^(bench |FAIL|panic|---| )/ {print; fflush()} END {if (!n) print "$@: no figures"; exit !n}'
log = (mkdir -p out && tee out/$@.log)
unlogged = grep --line-buffered -v level=

# Installation and compatibility

test-release: ## Check that make release gives the same files in two directories
	$(call run,test/install,TestRelease,60m) -v -tags install

test-install: setup packages kubernetes ## Run the boot test and the demo from each kind of installation; INSTALL=deb, make, go or packages selects one (root; AFLOAT_INSTALL_DIR keeps a cache)
	$(call run,test/install,TestInstall$$/^$(or $(INSTALL),.*),120m) -v -tags install

test-action-kind: ## Check that a sample action kind needs at most 6 source files
	$(call run,test/actionkind,.*,20m) -v -tags actionkind

compat: setup kits packages ## Check that the data, interfaces and agents of earlier releases still work (root)
	$(GO) test -count=1 -run 'OfLastRelease$$' $(sort $(dir $(shell grep -rl --include='*_test.go' OfLastRelease ./internal)))
	AFLOAT_COMPAT=1 $(call run,test/compat,.*,60m)
	AFLOAT_SUITE=released $(call run,test/full,TestReleased.*,30m)

# Real programs

test-dnf: setup ## Test package updates against the real dnf and rpm: locks, signatures, failures and kills (root)
	AFLOAT_DNF=1 $(call run,internal/host/pkgmgr/dnf,.*,20m)
	AFLOAT_DNF=1 $(call run,internal/agent,TestRealDNF.*,20m)

test-dnf5: ## Run those tests and the kernel installations against the real dnf 5, in a Debian chroot (root)
	scripts/test-dnf5

test-services: setup ## Run the configuration tests of nginx, PostgreSQL and the others, and the package manager's units, under a real systemd (root)
	scripts/test-services

test-kubernetes: setup kubernetes ## Test the drain hooks against a real Kubernetes API server (micromamba)
	AFLOAT_DRAIN_KUBERNETES=$(CURDIR)/bin/afloat-drain-kubernetes $(call run,cmd/afloat-drain-kubernetes/realcluster,.*,30m) -v -parallel 12

test-prometheus: setup build ## Test the metrics gate against a real Prometheus that returns empty, NaN and partial results, and silences against a real Alertmanager
	AFLOAT_SERVER=$(CURDIR)/bin/afloat $(call run,internal/cli,TestServices,20m)

test-trivy: ## Test VEX documents against a real trivy (micromamba)
	test -x out/trivy/bin/trivy || micromamba create -y -q -p $(CURDIR)/out/trivy --override-channels -c conda-forge trivy
	AFLOAT_TRIVY=$(CURDIR)/out/trivy/bin/trivy $(call run,internal/model/cve,TestTrivy,10m) -tags trivy

ansible: setup ## Join HOSTS hosts to a real server with the Ansible playbook
	AFLOAT_ANSIBLE=$(HOSTS) $(call run,internal/cli,TestScripts$$/^ansible,60m)

pictures: setup packages ## Take the README's screenshots in docs/pictures
	mkdir -p $(or $(DOCS_OUT),$(CURDIR)/docs)/pictures
	AFLOAT_SUITE=first-week AFLOAT_PICTURES=$(or $(DOCS_OUT),$(CURDIR)/docs)/pictures $(call run,test/full,TestFirstWeek,60m)

# Live patches

corpus: setup build ## Build and load a live patch for each file that a Debian update changed
	$(GO) run ./tools/corpus -sample $(CORPUS_SAMPLE) -seed 1 -j 2 -o $(if $(DOCS_OUT),$(DOCS_OUT)/corpus.md,tools/corpus/results.md)

second-look: ## Check 50 live patches of the last corpus run by disassembly
	$(GO) run ./tools/secondlook -n 50

patches: setup build kits ## Build and load the feature and refusal test patches on several kernels
	AFLOAT_PATCHES=1 $(GO) test -count=1 -p 1 -timeout 90m -v ./test/patches ./internal/builder/kit

series: ## Run those patches on the oldest and newest kernel series, in Debian chroots (root)
	@set -e; for s in $(SERIES); do scripts/series $$s; done

e2e: setup kits ## Test the demo with its controls, real fixes, a shield, a module swap and power cuts, on guests
	AFLOAT_E2E=1 $(call run,test/e2e,.*,60m) -v

# 43 of the 49 fixes fit one patch. The cumulative patch has 185 files, 214 functions, 126 modules and 1.2 MB. Of the prominent
# fixes, four are refused: three change a struct, and one affects thousands of objects. Which lines belong to a fix is
# model-labelled. Two lines of Copy Fail and five of Bad Epoll are reconstructions.
cves: setup build ## Build one live patch from 49 real CVE fixes, one from 200, and one from each of 18 prominent ones, load them, and test a shield
	@scripts/kits debian:6.1.0-47-amd64
	@AFLOAT_E2E=1 AFLOAT_CVES=1 $(call run,test/e2e,Test(CVEs|Cumulative|ProminentFixes|Shield),120m) -v | $(log)
	@grep -E '^(bench|cves)_' out/cves.log

# Random tests

soak: ## Check the invariants on a million random rollouts
	GOGC=off GOMEMLIMIT=100MiB AFLOAT_SOAK=1000000 $(call run,internal/sim,TestSoak,240m)

year: build ## Check that random fleets with several policies stay patched for a year, and all pairs of changes
	CGO_ENABLED=0 $(GO) build -trimpath -o out/scenario ./tools/scenario
	PATH="$(CURDIR)/bin:$$PATH" GOGC=400 out/scenario -fleets 40 -fresh
	PATH="$(CURDIR)/bin:$$PATH" GOGC=400 out/scenario -fleets 20 -fresh -mixed
	AFLOAT_WEEKS=26 $(GO) test -count=1 -timeout 30m -v -run TestFewNotifications ./tools/scenario
	PATH="$(CURDIR)/bin:$$PATH" GOGC=400 out/scenario -fleets 10 -fresh -rhel
	PATH="$(CURDIR)/bin:$$PATH" GOGC=400 out/scenario -fleets 10 -fresh -contact
	AFLOAT_PAIRS=all CGO_ENABLED=0 GOGC=400 $(GO) test -trimpath -count=1 -run TestPairs ./tools/scenario

fix-within: ## Measure afloat fix --within 15m on 5,000 simulated hosts, and the harm of a bad patch at that speed and at the default
	GOGC=400 AFLOAT_FIX_HOSTS=5000 $(call run,tools/scenario,TestFixWithin,60m) | $(figures)

consistency: ## Check that the CLI, API, pages, metrics, report and forecasts agree with the true state of 50 random fleets, from the seed SEED on
	GOGC=400 AFLOAT_CONSISTENCY_FROM=$(SEED) AFLOAT_CONSISTENCY=50 $(call run,tools/scenario,TestConsistency.*,90m) -v | grep -E '^(ok|FAIL| +[a-z_]+\.go:| +(line|replay))'

fuzz: ## Run each fuzz target for FUZZTIME (default 30s)
	@set -e; for f in $$(grep -rl --include='*_test.go' '^func Fuzz' internal api test); do \
	  for t in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$f); do \
	    echo "fuzz $$(dirname $$f) $$t"; $(GO) test ./$$(dirname $$f) -run '^$$' -fuzz "^$$t$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x; \
	  done; done

# Faults

race: setup kits ## Run the race detector on all tests of the builder and the CLI, of which make test-system takes a sample (root)
	@scripts/test race

attack: setup packages ## Test a real server and agents against forged reports, floods, a stolen server, and the clients and other users of a host (root)
	AFLOAT_ATTACK=all $(call run,test/attack,TestAttacks,15m) | $(log)
	AFLOAT_SUITE=local-users $(call run,test/full,Test(LocalUsers.*|RegressionsOutsiders),60m) -v -parallel 6 | tee -a out/attack.log
	@grep '^attack: ' out/attack.log

cluster: setup ## Break each node of a cluster with CLUSTER hosts during a rollout, and test its log 100 times
	AFLOAT_RUNS=100 $(call run,internal/server/store,Test(LogIsLinearizable|ClusterConforms|Ferry),15m)
	AFLOAT_CLUSTER=$(CLUSTER) $(call run,test/attack,TestCluster(Connections)?,20m) | $(log) | $(unlogged)
	@grep '^cluster: rounds' out/cluster.log

shards: ## Test live patches and package updates across two shards of SHARD real agents, and 25 simulated shards
	@AFLOAT_SHARDS=$(SHARD) $(call run,test/attack,TestShards,30m) | $(unlogged)
	$(call benchmark,internal/sim,Shards)

power: setup ## Cut the power of a server at CUTS random points, fill its disk at a tenth as many, and check for lost writes (root)
	AFLOAT_POWER=$(CUTS) $(call run,test/power,.*,30m) | $(log)
	@grep '^power: ' out/power.log

night: setup build kits ## Simulate two weeks of faults, and run one night of them on three guests
	AFLOAT_NIGHT=1 $(call run,test/e2e,TestNight.*,15m) -v | $(log)
	@grep '^night: ' out/night.log | tail -n 1

lab: setup packages $(if $(filter arm64,$(SUITE)),packages-arm64) ## Run one suite on fully booting guests or containers: make lab SUITE=reboot (root)
	@[ $(SUITE) != balancers ] || test -x out/traefik/bin/traefik || micromamba create -y -q -p $(CURDIR)/out/traefik --override-channels -c conda-forge traefik
	@AFLOAT_SUITE=$(SUITE) AFLOAT_STOCK_IMAGE=$(abspath $(IMAGE)) $(call run,test/full,(?i)Test$(subst -,,$(SUITE)).*,120m) -v -parallel 6 | $(log) || true
	@awk '/^--- PASS/ {p++} /^--- (FAIL|SKIP)/ {f++} /^FAIL/ {bad = 1} END {f += bad && !f; printf "lab: %d passed, %d failed\n", p, f; exit f || !p}' out/lab.log
	@sed -En '/^($(SUITE)|$(firstword $(subst -, ,$(SUITE)))): /p' out/lab.log

# Benchmarks

bench-applier:
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/bench-applier ./tools/bench/applier

# A build has a fixed cost of 396 ms, uses 275 MB, and compares objects at 71 MB/s. A patch of 100 files builds in 142 s, and
# loads in 8 to 13 s.
bench-build: setup build bench-applier ## Measure the sizes of the programs, and the build of a live patch against the compiler alone
	$(GO) run ./tools/bench -part sizes,builds,many $(FLAGS)

# A signature check and two synced writes alone take 1.19 times the bare load.
bench-apply: setup build bench-applier ## Compare the agent's apply with a bare module load, in a guest
	$(GO) run ./tools/bench -part guest $(FLAGS)

bench-call: setup build bench-applier ## Count the instructions that a live patch adds to each call of a function, in a guest
	$(GO) run ./tools/bench -part calls $(FLAGS)

bench-idle: setup build ## Compare the idle agent's processor time and memory with the node exporter's
	$(GO) run ./tools/bench/idle $(FLAGS)

bench-logs: ## Check that a log of 5 GB, which grows by 10,000 lines a second, adds at most 2 processor-seconds and 20 MB to a run (2 GB of disk)
	@$(call benchmark,internal/agent/hints,LargeLog) | $(figures)

bench-reboot: setup packages ## Compare a host's time out of rotation for a reboot with a bare reboot, ROUNDS times (root)
	@AFLOAT_SUITE=drain-time AFLOAT_ROUNDS=$(ROUNDS) $(call run,test/full,TestDrainTime,60m) -v | $(figures)

# AFLOAT_PEERS=bare leaves out Ansible, and AFLOAT_HOSTS changes the number of containers.
bench-packages: setup packages ## Compare a package rollout on 20 containers with the bare commands and Ansible, ROUNDS times, and the time out of rotation with bare apt-get (root)
	@AFLOAT_SUITE=bench AFLOAT_ROUNDS=$(ROUNDS) $(call run,test/full,TestBenchPackages.*,120m) -v | $(figures)

bench-downtime: setup packages ## Compare the services' time down during Debian's updates with unattended-upgrades and with ordered steps by hand, ROUNDS times; PART=steps runs only the latter (root)
	@AFLOAT_SUITE=downtime AFLOAT_PART=$(PART) AFLOAT_ROUNDS=$(ROUNDS) $(call run,test/full,TestDowntime,90m) -v | $(log) | grep -v '^ ' | $(figures)

bench-gate: ## Measure how often the gate stops good patches, and how early it stops bad ones
	$(GO) run ./tools/gatebench $(FLAGS)

# The first plan takes 1.55 s, each later step 11 ms, and the planner 111 bytes per host. Schedules exceed their lower bound by
# 0.89% (median) and 12.8% (p95). Simulating six waves takes 61 s and 6.5 GB; AFLOAT_SIM_HOSTS makes it smaller.
bench-plan: ## Measure the planner and the simulator with a million hosts, and check the simulator's allocations per host
	@$(call benchmark,internal/engine/plan,Million) | $(figures)
	@$(call run,internal/engine/explain,TestMakespan.*,10m) -v | $(figures)
	@$(call benchmark,internal/sim,Million) | $(figures)
	@$(call benchmark,internal/sim,AllocationsPerHost) | $(figures)

# After 1 or 500 rollouts, the server starts in 1.0 or 1.2 s, and uses 101 or 114 MB.
bench-history: ## Measure the cost of 500 completed rollouts on a server with 10,000 hosts
	@$(call benchmark,internal/server,History) | grep '^bench '

# Reading one host's year takes 0.49 s, and 0.83 s for the slowest of 20.
bench-changes: ## Measure the size of a year's history of 100,000 hosts, and the time to read one host's
	@$(call benchmark,internal/server,YearOfChanges) | $(figures)

bench-stop: ## Check that an emergency stop reaches 10,000 hosts within 5 seconds
	@$(call benchmark,internal/server,StopAll)

bench-loop: ## Measure the longest pause of the event loop with FLEET hosts
	@AFLOAT_HOSTS=$(FLEET) $(call benchmark,internal/server,LoopPause) | $(figures)

# Pending updates take 0.9 to 1.7 KB per host, and are listed in 1.0 s, or by host in 1.9 s. A search takes 9 to 16 ms.
bench-updates: ## Measure the memory and the query time of pending updates with 100,000 hosts, and the search for a package with 10,000
	@$(call benchmark,internal/server,Updates) | $(figures)

bench-publish: setup build ## Measure afloat publish with 50 real fixes: cold, with one more, and with nothing new
	@scripts/kits debian:6.1.0-47-amd64
	@$(call benchmark,test/e2e,Publish) | $(figures)

bench-kpatch: setup build ## Build five patches with afloat and with kpatch-build, COLD of them also cold (6 GB of disk)
	@tools/bench/kpatch/prepare '$(KPATCH_DIR)'
	@$(GO) run ./tools/bench/kpatch -dir '$(KPATCH_DIR)' -cold '$(COLD)'

bench-web: setup build ## Measure the first opening of each page with FLEET hosts in a real browser
	@AFLOAT_HOSTS=$(FLEET) $(call run,test/browser,TestManyHosts,30m) -v | $(figures)

# With 1,000 agents, a watched update of ten packages costs the server 4.7 ms of CPU per host. A reconnect costs 1.43 times the
# 3.6 ms of a bare NATS connection with TLS and the same authentication.
bench-scale: ## Measure one server with AGENTS real agents (12 GB); PART=storm omits heartbeats and the cluster, PART=leader measures a leader's memory, PART=cpu compares CPU time with a release and with bare NATS, PART=watched does that for a watched rollout
	@AFLOAT_SCALE=$(AGENTS) AFLOAT_ROUNDS=$(ROUNDS) AFLOAT_SCALE_PART=$(PART) $(call run,test/attack,TestScale,60m) -v | $(unlogged)
