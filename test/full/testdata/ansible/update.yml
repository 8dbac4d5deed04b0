# The rolling update that the packages benchmark compares afloat with.
- hosts: all
  connection: lab
  serial: 25%
  gather_facts: false
  vars:
    ansible_python_interpreter: /usr/bin/python3
  tasks:
    - name: Drain
      haproxy: {socket: "{{ haproxy }}", host: "{{ inventory_hostname }}", state: drain}
      delegate_to: localhost
      connection: local
    - name: Update
      ansible.builtin.apt:
        name: "{{ names }}"
        state: latest
    - name: Restart
      ansible.builtin.systemd:
        name: nginx
        state: restarted
    - name: Let the service settle
      ansible.builtin.pause:
        seconds: "{{ settle }}"
      when: settle | int > 0
    - name: Check the units and the site
      ansible.builtin.shell: systemctl is-system-running && /etc/afloat/checks.d/site
    - name: Return to rotation
      haproxy: {socket: "{{ haproxy }}", host: "{{ inventory_hostname }}", state: ready}
      delegate_to: localhost
      connection: local
