# The steps of make release-check. tools/suites runs them, and its tests compare this table with the support matrix.
#
# minutes     estimated duration beside other steps on two cores; the longest step starts first
# limit       time limit, such as 90m; the default is 15 minutes more than three times the estimate
# alone       the step needs a quiet machine, or keeps both cores busy
# cpu         share of the processor in percent of one core (default: 100); running steps add up to at most 300
# lock        steps with the same lock do not overlap
# needs       set-up steps, which run first, once, and in the order of this file
# outputs     files of a set-up step; a resumed run does not repeat the step while they are unchanged
# env         variables, in shell syntax; PARALLEL is the number of parallel tests (default: 3)
# tests       Go tests or subtests by directory, or [all]; each must pass, and nothing may skip
# run         a script that runs in place of the compiled tests; it must print their verbose output
# prints      text that the output must contain
# covers      real cells of docs/reference/support.md: "SYSTEM / COLUMN", or the area of an integration

# Every step starts with this. Inherited variables could shrink a test, or point it at another program or server.
prelude: |
  unset PARALLEL ${!AFLOAT_@}
  export CI=true CGO_ENABLED=0 GOFLAGS=-trimpath GOGC=100 AFLOAT_DEBIAN_SNAPSHOT=off AFLOAT_SUITE=release

setup:
  - name: system
    minutes: 5
    run: |
      [ "$(id -u)" = 0 ] || { echo "the release check needs root"; exit 1; }
      scripts/setup
  - name: conda
    minutes: 1
    run: |
      for program in traefik trivy; do
        test -x out/$program/bin/$program || micromamba create -y -q -p "$PWD/out/$program" --override-channels -c conda-forge $program
      done
  - name: packages
    minutes: 5
    run: GOGC=400 make packages
    outputs: [bin/afloat, bin/afloat-agent, bin/afloat-lab-guest, bin/afloat.deb, bin/afloat.rpm, bin/afloat-agent.deb, bin/afloat-agent.rpm, bin/afloat-cli.deb]
  - name: packages-arm64
    minutes: 5
    run: GOGC=400 make packages-arm64
    outputs: [bin/arm64/afloat, bin/arm64/afloat-lab-guest, bin/arm64/afloat.deb, bin/arm64/afloat-agent.deb, bin/arm64/afloat-cli.deb]
  - name: drain-hook
    minutes: 4
    run: GOGC=400 make kubernetes
    outputs: [bin/afloat-drain-kubernetes]
  - name: kit
    minutes: 3
    run: scripts/kits debian:6.1.0-47-amd64

steps:
  # Guests

  - name: live-debian-11
    minutes: 10
    lock: debootstrap
    needs: [system]
    run: scripts/series 5.10 header,part
    tests: {test/patches: [TestBuilt/header, TestBuilt/part]}
    covers: ["Debian 11, x86-64 / live patches"]
  - name: live-debian-13
    minutes: 12
    lock: debootstrap
    needs: [system]
    run: scripts/series 7.3 author-initial-state,part
    tests: {test/patches: [TestBuilt/author-initial-state, TestBuilt/part]}
    covers: ["Debian 13, x86-64 / live patches"]
  - name: secure-boot
    minutes: 8
    needs: [system, packages, kit]
    tests: {test/full: [TestSecureboot]}
    covers: ["Secure Boot, Debian 12 / live patches", "Secure Boot, Debian 12 / package updates", boot]
  - name: selinux
    minutes: 13
    cpu: 70
    needs: [system, packages, kit]
    tests: {test/full: [TestSelinux]}
    covers: ["SELinux enforcing, Debian 12's policy / live patches", "SELinux enforcing, Debian 12's policy / package updates"]
  - name: arm64
    minutes: 22
    needs: [system, packages, packages-arm64, kit]
    tests: {test/full: [TestArm64]}
    covers: ["Debian 12, arm64 / package updates"]
  - name: update-and-reboot
    minutes: 8
    needs: [system, packages, kit]
    tests: {test/full: [TestPackagesDebianReboot]}
    covers: ["Debian 12, x86-64 / package updates", checks in the policy, hooks]
  - name: kdump # also pstore and systemd-boot
    minutes: 16
    needs: [system, packages, kit]
    tests: {test/full: [TestEvidence]}
    covers: [crash evidence, boot]
  - name: netconsole # also the kernel log
    minutes: 4
    needs: [system, packages, kit]
    tests: {test/full: [TestEars/oopses, TestEars/panics]}
    covers: [crash evidence]
  - name: kexec
    minutes: 30
    cpu: 150
    needs: [system, packages, kit]
    tests: {test/full: [TestKexecUpdate, TestKexecFailures]}
    covers: [kexec, "firmware sample before kexec, planned ways to reboot, downtime saved", "Debian 13, x86-64 / package updates"]
  - name: soft-reboot
    minutes: 10
    needs: [system, packages, kit]
    tests: {test/full: [TestSoftreboot]}
    covers: [soft reboots]
  - name: unattended
    minutes: 12
    cpu: 200
    needs: [system, packages, kit]
    tests: {test/full: [TestUnattended]}
    covers: [unattended patching, "Debian 12, x86-64 / live patches"]
  - name: export
    minutes: 6
    needs: [system, packages, kit]
    tests: {test/full: [TestExport]}
    covers: [exported live patches]

  # Containers

  - name: self-test # apt 2.2, 2.6 and 3.0, needrestart 3.5
    minutes: 8
    needs: [system, packages]
    env: PARALLEL=1
    tests: {test/full: [TestSelftestPasses, TestSelftestOldestRelease]}
    covers: [the self-test, package updates, "Debian 11, x86-64 / package updates"]
  - name: selection
    minutes: 3
    cpu: 40
    needs: [system, packages]
    tests: {test/full: [TestPackagesSelection, TestPackagesPromotion, TestPackagesRefresh]}
    covers: ["selecting updates by severity, advisory or CVE", promotion from staging, refreshing package lists on request]
  - name: hooks
    minutes: 3
    cpu: 60
    needs: [system, packages]
    tests: {test/full: [TestHooksAndSnapshots, TestCloudinit, TestPackagesPolicyCheckSkips]}
    covers: [hooks, joining, checks in the policy]
  - name: health-url
    minutes: 4
    alone: true
    needs: [system, conda, packages]
    tests: {test/full: [TestBalancers]}
    covers: [draining by a health URL]
  - name: classic
    minutes: 5
    alone: true
    needs: [system, packages]
    tests: {test/full: [TestClassicPeak, TestClassicPair, TestClassicChaos]}
    covers: [headroom with loadQuery, order for pairs, reboots by uptime or of a random sample]
  - name: cache
    minutes: 3
    alone: true
    needs: [system, packages]
    tests: {test/full: [TestClassicCache]}
    covers: [warm]
  - name: database-pair
    minutes: 6
    cpu: 50
    needs: [system, packages]
    tests: {test/full: [TestStackPair]}
    covers: [order for pairs, draining]
  - name: noise # a fleet and three lone hosts, one of them with a bad update
    minutes: 4
    alone: true
    needs: [system, packages]
    env: AFLOAT_NOISE_FROM=0 AFLOAT_NOISE=4
    tests: {test/full: [TestNoisePlans, TestNoiseRandom]}
  - name: regressions # two checks, a hint, a client that provokes errors, and three harmless runs
    minutes: 15
    cpu: 70
    needs: [system, packages]
    env: AFLOAT_HARMLESS=3 PARALLEL=6
    tests: {test/full: [TestRegressionsFrame, TestRegressionsShipped/django-gzip-static, TestRegressionsShipped/unzip-empty-files, TestRegressionsOutsiders/client-provokes, TestRegressionsHarmless]}
  - name: first-week
    minutes: 15
    cpu: 50
    needs: [system, packages]
    tests: {test/full: [TestFirstWeek]}
  - name: stock
    minutes: 13
    needs: [system, packages]
    env: PARALLEL=6
    tests: {test/full: [TestStock]}
  - name: way-back
    minutes: 4
    needs: [system, packages]
    tests: {test/full: [TestWayBackOldVersionFails, TestWayBackMariaDBAcrossSeries]}
  - name: one-port # Squid and nginx
    minutes: 2
    cpu: 30
    lock: port-443
    needs: [system, packages]
    tests: {test/full: [TestOneportSquid, TestOneportNginx]}
    covers: [proxies]
  - name: installation # apt, rpm and Chromium
    minutes: 3
    needs: [system, packages]
    tests: {test/full: [TestInstallSignInLink, TestSmokeTutorial]}
    covers: [installation, browsers]

  # Real programs

  - name: dnf-4 # also kpatch's packages, and Debian's archive
    minutes: 4
    needs: [system]
    env: AFLOAT_DNF=1
    tests:
      internal/host/pkgmgr/dnf: [all]
      internal/host/vendorpatch: [TestKpatchRevertsWithoutItsRepository]
      test/debian: [TestSecurityTakesSignedGRUB]
    covers: [package updates]
  - name: dnf-5
    minutes: 3
    needs: [system]
    run: scripts/test-dnf5
    tests: {internal/host/pkgmgr/dnf: [TestInstallAndRevert], internal/host/boot: [TestGetsAKernelByDNF]}
    covers: [package updates]
  - name: drain # HAProxy and etcd
    minutes: 1
    cpu: 30
    needs: [system]
    tests: {internal/host/drain: [TestNoRequestFails, TestEtcdExample]}
    covers: [draining]
  - name: kubernetes
    minutes: 2
    needs: [system, drain-hook]
    env: PARALLEL=12 AFLOAT_DRAIN_KUBERNETES="$PWD/bin/afloat-drain-kubernetes"
    tests: {cmd/afloat-drain-kubernetes/realcluster: [TestRealCluster]}
    covers: [draining]
  - name: monitoring
    minutes: 1
    needs: [system, packages]
    env: AFLOAT_SERVER="$PWD/bin/afloat"
    tests:
      internal/cli: [TestServices/before-the-patch, TestServices/silence]
      internal/server/metrics: [TestPrometheus, TestWhichAlertsHold]
    covers: [metrics, notifications, silences for drained hosts]
  - name: server-programs
    minutes: 2
    needs: [system]
    tests: {internal/cli: [TestGlewlwyd, TestBehindHAProxy, TestScripts/age, TestScripts/signing, TestScripts/ansible]}
    covers: [sign-in, proxies, storage, external signers, installation]
  - name: snapshot
    minutes: 1
    needs: [system]
    tests: {internal/builder/kit: [TestSnapshotSuppliesAWholeKernel]}
    covers: [old Debian kernels]
  - name: trivy
    minutes: 1
    needs: [conda]
    run: AFLOAT_TRIVY=$PWD/out/trivy/bin/trivy go test -vet=off -count=1 -v -tags trivy -run '^TestTrivy$' ./internal/model/cve
    tests: {internal/model/cve: [TestTrivy]}
    covers: [scanners]
  - name: shards # on a NATS cluster
    minutes: 3
    cpu: 30
    env: AFLOAT_SHARDS=20
    tests: {test/attack: [TestShards/packages, TestShards/control]}
    covers: [package updates across shards, storage]

  # Whole suites. With --old-file, make does not repeat the set-up.

  - name: compat
    minutes: 25
    cpu: 80
    needs: [system, packages, kit]
    run: GOFLAGS="$GOFLAGS -test.v -vet=off" make --old-file={setup,kits,packages} compat
    tests: {test/compat: [all], test/full: [TestReleasedAgentUpdatesPackages]}
  - name: attack
    minutes: 5
    alone: true
    needs: [system]
    env: AFLOAT_ATTACK=all PARALLEL=2
    tests: {test/attack: [TestAttacks]}
  - name: local-users
    minutes: 8
    needs: [system, packages]
    tests: {test/full: [TestLocalUsers]}
  - name: power
    minutes: 15
    cpu: 60
    needs: [system]
    env: AFLOAT_POWER=100
    tests: {test/power: [all]}

  # The benchmarks, at small sizes and on a busy machine. Their figures mean nothing here. bench-kpatch needs a
  # kernel tree of 6 GB, so the tests in tools/bench/kpatch stand in for it.

  - name: bench-server
    minutes: 6
    needs: [system, packages]
    env: AFLOAT_SMALL=1 AFLOAT_SIM_HOSTS=5000 AFLOAT_HISTORY="20 200"
    run: |
      make --old-file={setup,build} bench-plan bench-history bench-changes bench-stop bench-updates bench-logs
      make --old-file={setup,build} bench-loop bench-web bench-scale FLEET=500 AGENTS=60 PART=storm
      make bench-gate FLAGS="-runs 5 -bad-runs 5"
      make --old-file={setup,build} bench-idle FLAGS="-scrapes 1"
    prints: bench idle_cpu_ratio
  - name: bench-containers
    minutes: 12
    needs: [system, packages]
    env: AFLOAT_HOSTS=2
    run: make --old-file={setup,packages} bench-packages bench-downtime ROUNDS=1 PART=steps
    prints: bench downtime_down_to_limit
  - name: bench-kernel
    minutes: 25
    needs: [system, packages, kit]
    run: |
      make --old-file={setup,build} bench-build FLAGS="-part sizes,builds,guest,calls -rounds 1 -applies 1 -idle 0"
      make --old-file={setup,build,packages} bench-publish bench-reboot ROUNDS=1
    prints: bench publish_one_more_ratio

  # Samples of the random tests, on one core each. They include seeds that make test does not play.

  - name: year
    minutes: 5
    needs: [packages]
    env: GOMAXPROCS=1 GOGC=400 PATH="$PWD/bin:$PATH"
    run: |
      go build -o out/scenario ./tools/scenario
      for kind in "" -mixed -rhel -contact; do out/scenario -fleets 2 -seed 4 $kind; done
    prints: "year: 2 fleets"
  - name: soak
    minutes: 2
    env: GOMAXPROCS=1 GOGC=400 AFLOAT_SOAK=5000 AFLOAT_SOAK_FROM=2001
    tests: {internal/sim: [TestSoak]}
  - name: consistency
    minutes: 5
    env: GOMAXPROCS=1 GOGC=400 AFLOAT_CONSISTENCY=5
    tests: {tools/scenario: [TestConsistency, TestConsistencyOfForecasts]}
