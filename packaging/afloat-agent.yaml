# The agent. scripts/package sets the variables; paths are relative to this directory.
# Modes are given for every file, so that a package does not depend on the umask of the checkout.
name: afloat-agent
arch: ${PACKAGE_ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: admin
priority: optional
maintainer: The afloat authors <afloat@localhost>
license: Apache-2.0
provides:
  - afloat-agent-sync # packages from "afloat bundle export" need that command
recommends:
  - dbus # health checks and hooks run through systemd-run
rpm:
  buildhost: localhost
description: |
  Kernel patching agent for hosts managed by afloat.
  The agent applies and reverts signed live patches as its afloat server orders,
  and can drain and reboot the host. It does nothing until the host has joined a
  server ("afloat-agent join"), or is set up to install package updates by itself
  ("afloat-agent install --standalone").
contents:
  - src: ${BIN}/afloat-agent
    dst: /usr/bin/afloat-agent
    expand: true
    file_info: {mode: 0755}
  - src: ../internal/agent/agentcmd/afloat-agent.service
    dst: /usr/lib/systemd/system/afloat-agent.service
    file_info: {mode: 0644}
  - src: ../internal/agent/agentcmd/afloat-health.service
    dst: /usr/lib/systemd/system/afloat-health.service
    file_info: {mode: 0644}
  - src: ../internal/agent/agentcmd/afloat-health.socket
    dst: /usr/lib/systemd/system/afloat-health.socket
    file_info: {mode: 0644}
  - src: ../internal/agent/agentcmd/afloat-update.service
    dst: /usr/lib/systemd/system/afloat-update.service
    file_info: {mode: 0644}
  - src: ../internal/agent/agentcmd/afloat-update-reboot.service
    dst: /usr/lib/systemd/system/afloat-update-reboot.service
    file_info: {mode: 0644}
  - src: ../internal/agent/agentcmd/afloat-update-resume.service
    dst: /usr/lib/systemd/system/afloat-update-resume.service
    file_info: {mode: 0644}
  - src: agent.yaml
    dst: /usr/share/afloat-agent/agent.yaml
    file_info: {mode: 0644}
  - src: agent.yaml
    dst: /etc/afloat/agent.yaml
    type: config|noreplace
    packager: rpm # Debian's would ask at each upgrade which file to keep: postinst makes it
    file_info: {mode: 0644}
  - dst: /etc/afloat/publishers.d
    type: dir
    file_info: {mode: 0755}
  - dst: /etc/afloat/config-tests.d
    type: dir
    file_info: {mode: 0755}
  - dst: /var/lib/afloat
    type: dir
    file_info: {mode: 0700}
  - src: ${MANUALS}/afloat-agent/man/*.1.gz
    dst: /usr/share/man/man1/
    expand: true
    file_info: {mode: 0644}
  - src: ${MANUALS}/afloat-agent/completion/bash
    dst: /usr/share/bash-completion/completions/afloat-agent
    expand: true
    file_info: {mode: 0644}
  - src: ${MANUALS}/afloat-agent/completion/zsh
    dst: /usr/share/zsh/vendor-completions/_afloat-agent
    expand: true
    file_info: {mode: 0644}
  # Minimal images do not install /usr/share/doc. The copies there are for scripts that use that path.
  - src: examples/active.d/*
    dst: /usr/share/afloat-agent/examples/active.d/
    file_info: {mode: 0755}
  - src: examples/drain.d/*
    dst: /usr/share/afloat-agent/examples/drain.d/
    file_info: {mode: 0755}
  - src: examples/return.d/*
    dst: /usr/share/afloat-agent/examples/return.d/
    file_info: {mode: 0755}
  - src: examples/active.d/*
    dst: /usr/share/doc/afloat-agent/examples/active.d/
    file_info: {mode: 0755}
  - src: examples/drain.d/*
    dst: /usr/share/doc/afloat-agent/examples/drain.d/
    file_info: {mode: 0755}
  - src: examples/return.d/*
    dst: /usr/share/doc/afloat-agent/examples/return.d/
    file_info: {mode: 0755}
  - src: ../LICENSE
    dst: /usr/share/doc/afloat-agent/copyright
    file_info: {mode: 0644}
scripts:
  postinstall: agent/postinst
  preremove: agent/prerm
  postremove: agent/postrm
