# afloat: see README.md. Every target sets up what it needs.
SHELL := /bin/bash -o pipefail
GO ?= go
RELEASE := $(shell sed -n 's/^const Release = "\(.*\)"/\1/p' internal/base/version/version.go)
COMMIT ?= $(shell git rev-parse HEAD 2>/dev/null)
# Build metadata, as in 0.1.0+abc1234. It is empty without git, and BUILD= leaves it out.
BUILD ?= $(shell git describe --always --exclude '*' --dirty=.dirty 2>/dev/null)
VERSION_PKG := github.com/afloat-project/afloat/internal/base/version
LDFLAGS = -s -w -X $(VERSION_PKG).commit=$(COMMIT) -X $(VERSION_PKG).metadata=$(BUILD)
PROGRAMS = ./cmd/afloat ./cmd/afloat-agent ./cmd/afloat-lab-guest
# A kernel of a point release, as those of the security archive vanish within weeks. Its cloud flavour is the wrong kernel of the same version.
TEST_KITS := debian:6.1.0-47-amd64 debian:6.1.0-47-cloud-amd64
# No target contacts Debian's snapshot service, unless the environment asks for it.
export AFLOAT_DEBIAN_SNAPSHOT ?= off

describe = awk -F':.*\#\# ' '/^[a-z0-9-]+:.*\#\# / {printf "  make %-17s %s\n", $$1, $$2}'

.PHONY: help
help: ## List these targets
	@$(describe) Makefile

.PHONY: setup
setup:
	@scripts/setup

.PHONY: build
build: ## Build the programs into bin/
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ $(PROGRAMS)
	@ln -sf afloat-lab-guest bin/lab-guest # its earlier name, which scripts copy and kept labs refer to

.PHONY: manuals
manuals:
	@rm -rf out/afloat out/afloat-agent
	CGO_ENABLED=0 $(GO) run -trimpath ./tools/man out

PREFIX ?= /usr/local

.PHONY: install
install: build manuals ## Install the programs, man pages and examples under DESTDIR and PREFIX; make uninstall removes them
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install

.PHONY: uninstall
uninstall:
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install --uninstall

# The number of commits makes the package of a later build replace that of an earlier one.
PACKAGE_VERSION ?= $(RELEASE)$(if $(BUILD),+$(shell git rev-list --count HEAD 2>/dev/null || echo 0).$(BUILD))

.PHONY: packages
packages: build manuals ## Build afloat, afloat-cli and afloat-agent as .deb and .rpm in bin/; make packages-arm64 writes bin/arm64/
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat afloat-cli afloat-agent

.PHONY: packages-arm64
packages-arm64: manuals
	CGO_ENABLED=0 GOARCH=arm64 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/arm64/ $(PROGRAMS)
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' BIN=bin/arm64 PACKAGE_ARCH=arm64 scripts/package afloat afloat-cli afloat-agent

.PHONY: kubernetes
kubernetes: ## Build afloat-drain-kubernetes and its packages
	CGO_ENABLED=0 $(GO) -C cmd/afloat-drain-kubernetes build -trimpath -ldflags '-s -w' -o ../../bin/
	GO='$(GO)' PACKAGE_VERSION='$(PACKAGE_VERSION)' scripts/package afloat-drain-kubernetes

RELEASE_ARCHES ?= amd64 arm64

.PHONY: release
release: BUILD =
release: ## Build reproducible packages, archives, SBOMs and SHA256SUMS for RELEASE_ARCHES in out/release; SIGNING_KEY signs them
	@GO='$(GO)' RELEASE='$(RELEASE)' LDFLAGS='$(LDFLAGS)' PROGRAMS='$(PROGRAMS)' ARCHES='$(RELEASE_ARCHES)' SIGNING_KEY='$(SIGNING_KEY)' scripts/release

.PHONY: demo
demo: build ## Patch three virtual machines under load, then watch a bad patch get reverted
	@scripts/setup demo
	bin/afloat lab demo $(if $(AFLOAT_KERNEL),--kernel $(AFLOAT_KERNEL))

.PHONY: kits
kits: build
	@scripts/kits $(TEST_KITS)

.PHONY: lint
lint: ## Run golangci-lint, go vet and actionlint
	@scripts/lint

.PHONY: check
check: ## Lint what has changed, and run the unit tests through Go's cache, the CLI scripts of changed commands and the core scenarios
	@scripts/lint --changed
	@scripts/test quick

.PHONY: test-quick
test-quick:
	@scripts/test quick

.PHONY: test
test: $(if $(filter 1,$(SYSTEM)),setup packages kits) ## Run the unit tests, CLI scripts, simulator and scenarios (needs only Go); SYSTEM=1 adds make test-system
	@scripts/test $(if $(filter 1,$(SYSTEM)),all,test)

.PHONY: test-system
test-system: setup packages kits ## Run the race detector, real programs, browser, containers and guests (root)
	@scripts/test system

.PHONY: test-long
test-long: ## Run every suite and benchmark; resumable. SUITES="cluster lab-reboot" selects some (root, many hours)
	@scripts/test-long $(SUITES)

.PHONY: release-check
release-check: ## Test one commit on all that the support matrix calls real; resumable. STEPS="compat power" selects some (root, hours)
	@scripts/test-long --table test/release-check.yaml $(STEPS)

include test/suites.mk

.PHONY: suites
suites: ## List the suites and benchmarks, such as make compat and make year
	@$(describe) test/suites.mk
	@echo 'Durations: docs/contributing/testing.md.'

.PHONY: bench
bench: bench-build bench-apply bench-idle bench-plan bench-history bench-reboot ## Run the main benchmarks; each figure is a line "bench NAME VALUE UNIT"

TARGET ?= bench-plan

.PHONY: bench-compare
bench-compare: ## Run the benchmark TARGET by turns here and in the commit REF, and print the ratios
	@$(GO) run ./tools/bench/compare -ref '$(REF)' -target '$(TARGET)' -rounds '$(ROUNDS)'

.PHONY: bench-tests
bench-tests: ## Compare the time of make test, and of make check after one-line changes, with make test in the commit REF, ROUNDS times
	@scripts/bench-tests '$(REF)' '$(ROUNDS)'

.PHONY: clean
clean: ## Remove bin/ and out/; keep the kit cache
	rm -rf bin out
