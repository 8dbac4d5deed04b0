#!/usr/bin/python3
"""An Ansible module that sets a server's state, and waits until it is idle or up.

It stands in for community.general.haproxy, which is not part of ansible-core.
"""
import csv
import socket
import time

from ansible.module_utils.basic import AnsibleModule

module = AnsibleModule({name: {"required": True} for name in ("socket", "host", "state")})
path, host, state = module.params["socket"], module.params["host"], module.params["state"]


def ask(command):
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(path)
        s.sendall(command.encode() + b"\n")
        return s.makefile().readlines()


ask(f"set server hosts/{host} state {state}")
for _ in range(600):
    row = next(r for r in csv.DictReader(ask("show stat hosts 4 -1")) if r["svname"] == host)
    if row["scur"] == "0" if state == "drain" else row["status"] == "UP":
        module.exit_json(changed=True)
    time.sleep(0.1)
module.fail_json(f"{host} is {row['status']} with {row['scur']} sessions")
