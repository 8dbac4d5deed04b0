# Settings of the afloat server: the flags of "afloat server". They count from its next start:
# systemctl restart afloat

# name or address under which hosts reach this server, may be given again (default: this machine's name)
#advertise:

# URL of the Alertmanager whose alerts hold rollouts, where gate.metrics of a policy names them, such as http://alertmanager:9093
#alertmanager:

# most hosts, such as 500 or 20%, that a rollout may concern which one person lets go: a bigger one waits until a second person resumes it (default: any)
#alone:

# where the signed head of the audit trail is kept as well, may be given again: file:/PATH, syslog, syslog:udp://HOST:PORT or https://URL
#audit-to:

# GROUP=SLOTS: how many hosts of a FleetLock group may reboot at once (default 1), may be given again
#fleetlock:

# selector, such as site=oslo: these hosts connect here, others do not, and this server never leads; needs --nats
#gateway-for:

# HOST:PORT for HTTPS, may be given again; port 0 picks one
#listen: [0.0.0.0:7443]

# HOST:PORT for the hosts' connections; port 0 picks one
#listen-nats: 0.0.0.0:7422

# HOST:PORT (UDP) for the last words of hosts' kernels, such as 0.0.0.0:7466 (default: none)
#listen-netconsole:

# addresses of a NATS cluster that keeps everything durable, for several servers, such as nats://n1:4222,nats://n2:4222
#nats:

# file with the CA of that cluster's certificates (default: those that this machine trusts)
#nats-ca:

# file with the credentials for that cluster
#nats-creds:

# on how many of its nodes everything is kept; the first to come decides it
#nats-replicas: 3

# who is told when a rollout holds, reverts, ends a wave or is complete, and when reboots are overdue, may be given again: https://URL, slack:URL, teams:URL, alertmanager:URL, template:FILE:URL, mail:ADDRESS or exec:/PROGRAM
#notify:

# URL of the OpenID provider by which people sign in to the pages
#openid:

# this server's client id there
#openid-client:

# GROUP=ROLE: what people of a group may do, viewer, operator or admin, or on some hosts alone, such as dba=operator:service=db; may be given again
#openid-groups:

# file with the client's secret
#openid-secret:

# URL of the metrics store that answers gate.metrics of policies, such as http://prometheus:9090
#prometheus:

# program that makes the machines which replace hosts (target replace)
#provider:

# folder of publishers' .pub files: only their bundles enter the catalog
#publishers:

# most hosts that may start in a time, all rollouts together, such as "500 per 1m" (default: no bound)
#rate:

# file of lines "USER ROLE": viewer, operator or admin
#roles:

# LABEL=VALUE, such as region=eu: this server's hosts are one shard of a larger fleet, and budgets count the hosts of all; none ends that
#shard:

# file with the credentials for the account that all shards share there
#shard-creds:

# addresses of the NATS cluster where the shards meet (default: those of --nats)
#shard-nats:

# log more
#verbose: false
