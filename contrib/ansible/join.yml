# Joins hosts with Ansible. On the server, create one token for all of them:
#   afloat token create --uses 300 --ttl 4h
# Put afloat-agent.deb (or .rpm) next to this file, and publisher.pub if you use live patches. Then run:
#   ansible-playbook -i hosts join.yml -e server=https://afloat.example.org:7443 -e token=TOKEN
# It is safe to run again: hosts that have already joined are skipped, and get a key that was added since.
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
    - name: Write the settings
      ansible.builtin.blockinfile:
        path: "{{ config }}/agent.yaml"
        block: "{{ afloat_agent_settings | to_nice_yaml if afloat_agent_settings else '' }}"
        create: true
      when: afloat_agent_settings is defined
      notify: Restart the agent
    - name: Join
      ansible.builtin.command:
        argv:
          - afloat-agent
          - "--config={{ config }}"
          - "--state={{ state }}"
          - join
          - "--server={{ server }}"
          - "--token={{ token }}"
          - "--name={{ inventory_hostname }}"
        creates: "{{ state }}/identity.json"
      register: joined
      failed_when: false
      no_log: true # the token is a secret
    - name: Report why the join failed
      ansible.builtin.fail: {msg: "{{ joined.stderr or joined.msg }}"}
      when: joined.rc != 0
  handlers:
    - name: Restart the agent
      ansible.builtin.command: systemctl try-restart afloat-agent.service
      when: "'package' not in ansible_skip_tags" # handlers ignore tags
