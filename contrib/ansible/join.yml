# Joins hosts with Ansible. On the server, create one token for all of them:
#   afloat token create --uses 300 --ttl 4h --mode act --claim role
# Put afloat-agent.deb (or .rpm) next to this file, and publisher.pub if you use live patches.
# Write group_vars/all.yml. Each of these is off by default, and the first three need agent 0.3.0 or later:
#   afloat_packages: true    # the server may update packages
#   afloat_reboots: true     # and install kernels, and reboot
#   afloat_takeover: true    # turn off unattended-upgrades or dnf-automatic, keep its exclusions, and allow updates
#   afloat_group_labels:     # role=web for the hosts of the group web; the token needs --claim for each key
#     role: [web, db]
# Then run:
#   ansible-playbook -i hosts join.yml -e server=https://afloat.example.org:7443 -e token=TOKEN
# It is safe to run again. A host that has joined gets only the takeover, a key that was added since, and its settings.
# The variable afloat_agent_settings, per host or group, becomes a block of /etc/afloat/agent.yaml:
#   afloat_agent_settings:
#     packages: true
#     rotation: {units: [worker.service]}
- name: Join hosts to afloat
  hosts: all
  become: true
  gather_facts: false
  vars:
    config: /etc/afloat
    state: /var/lib/afloat
    settings_have_packages: "{{ 'packages' in afloat_agent_settings | default({}, true) }}"
    take_over: "{{ afloat_takeover | default(false) | bool and (not settings_have_packages or afloat_agent_settings.packages | bool) }}"
    # The takeover allows updates only once it has translated the exclusions.
    allow_packages: "{{ afloat_packages | default(false) | bool and not settings_have_packages and not take_over }}"
    # The first listed group that has the host counts.
    group_labels: >-
      {%- set labels = {} -%}
      {%- for key, names in (afloat_group_labels | default({})).items() -%}
      {%- for name in [names] | flatten | reverse if name in group_names -%}
      {%- set _ = labels.update({key: name}) -%}
      {%- endfor -%}
      {%- endfor -%}
      {{ labels }}
    # join would otherwise edit the labels in the block that this playbook manages.
    settings: >-
      {{ afloat_agent_settings | combine({'labels': group_labels}, recursive=true)
      if group_labels and 'labels' in afloat_agent_settings | default({}, true) else afloat_agent_settings }}
  tasks:
    - name: Install the agent
      tags: package
      block:
        - name: Detect the package manager
          ansible.builtin.setup: {gather_subset: ['!all', pkg_mgr]}
        - name: Copy the package
          ansible.builtin.copy:
            src: "afloat-agent.{{ 'deb' if ansible_facts.pkg_mgr == 'apt' else 'rpm' }}"
            dest: /var/cache/
            mode: '0644'
        - name: Install it on Debian and Ubuntu
          ansible.builtin.apt: {deb: /var/cache/afloat-agent.deb}
          when: ansible_facts.pkg_mgr == 'apt'
        - name: Install it on RHEL and Fedora
          ansible.builtin.dnf: {name: /var/cache/afloat-agent.rpm, disable_gpg_check: true}
          when: ansible_facts.pkg_mgr != 'apt'
    - name: Pin the publisher's key
      ansible.builtin.copy: {src: publisher.pub, dest: "{{ config }}/publishers.d/", mode: '0644', directory_mode: '0755'}
      when: query('ansible.builtin.first_found', ['files/publisher.pub', 'publisher.pub'], skip=true) | length > 0
    - name: Remove the agent's own entry for packages, because a key may appear only once
      ansible.builtin.replace: {path: "{{ config }}/agent.yaml", regexp: '^# Set by afloat-agent install\.\npackages: true\n'}
      register: removed
      failed_when: removed.rc | default(0) not in [0, 257] # 257: the file does not exist
      when: settings_have_packages
    - name: Write the settings
      ansible.builtin.blockinfile:
        path: "{{ config }}/agent.yaml"
        block: "{{ settings | to_nice_yaml if afloat_agent_settings else '' }}"
        create: true
      when: afloat_agent_settings is defined
      notify: Restart the agent
    - name: Join
      vars:
        arguments:
          - afloat-agent
          - "--config={{ config }}"
          - "--state={{ state }}"
          - join
          - "--server={{ server }}"
          - "--token={{ token }}"
          - "--name={{ inventory_hostname }}"
          # Older agents lack these flags, so they are passed only on request.
          - "{{ ['--packages', '--takeover=false'] if allow_packages else [] }}"
          - "{{ ['--reboots'] if afloat_reboots | default(false) | bool else [] }}"
          - "{{ group_labels.items() | map('join', '=') | map('regex_replace', '^', '--label=') | list }}"
      ansible.builtin.command:
        argv: "{{ arguments | flatten }}"
        creates: "{{ state }}/identity.json"
      register: joined
      failed_when: false
      no_log: true # the token is a secret
    - name: Report why the join failed
      ansible.builtin.fail: {msg: "{{ joined.stderr or joined.msg }}"}
      when: joined.rc != 0
    - name: Show the warnings
      ansible.builtin.debug: {msg: "{{ joined.stderr_lines }}"}
      when: joined.stderr | default('') != ''
    - name: Take over from the other updater
      when: take_over
      block:
        - name: Turn it off, and keep its exclusions
          ansible.builtin.command:
            argv: [afloat-agent, "--config={{ config }}", "--state={{ state }}", install, --takeover]
            creates: /var/lib/afloat-takeover
          register: takeover
        - name: Show what was translated
          ansible.builtin.debug: {msg: "{{ takeover.stdout_lines + takeover.stderr_lines }}"}
          when: takeover is changed
  handlers:
    - name: Restart the agent
      ansible.builtin.command: systemctl try-restart afloat-agent.service
      when: "'package' not in ansible_skip_tags" # handlers ignore tags
