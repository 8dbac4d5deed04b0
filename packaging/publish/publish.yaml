# Settings of "afloat publish". Copy this file to /etc/afloat/publish.yaml, and then run
# "systemctl enable --now afloat-publish.timer". Relative paths start at the file's directory.

# The private key from "afloat publisher keygen". Hosts must trust its public key.
key: publisher

# The server reports the kernels and loaded modules. Create a read-only key for it with
# "afloat access create publisher --ttl 365d > viewer.key".
server: https://afloat.example.org:7443
apiKeyFile: viewer.key
# select: env=prod

# Kernels to patch besides those of the server, and the modules that their hosts load.
# kernels: [debian:6.1.0-47-amd64, local:6.1.192-custom]
# modules: [ext4, nf_tables]

# CISA's catalog of exploited CVEs. These are fixed whatever their score.
exploited: https://www.cisa.gov/sites/default/files/feeds/known_exploited_vulnerabilities.json

# The defaults:
# minSeverity: high
# skipUnscored: false
# feed: /var/lib/afloat-feed
# state: /var/lib/afloat-publish
# cveData: https://git.kernel.org/pub/scm/linux/security/vulns.git
# stable: https://git.kernel.org/pub/scm/linux/kernel/git/stable/linux.git
# snapshot: https://snapshot.debian.org
# snapshotKeyring: /usr/share/keyrings/debian-archive-keyring.gpg
# keep: 14d
# keepPackages: true
# bootTest: true

# A directory of kernel packages to use before downloading. Without internet access, also set
# "snapshot: off".
# packages: /srv/kernel-packages

# A directory of your own backports, named CVE-YEAR-NUMBER.patch. They take precedence over commits.
# adapted: backports

# The list from "afloat publisher withdrawals" or "afloat publisher rotate".
# withdrawals: publisher.withdrawals

# The module key, for hosts with Secure Boot.
# signKey: module
# signCert: module.der
