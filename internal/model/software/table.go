package software

// Table returns the rows by purpose. docs/reference/software.md is generated from it.
//
// A row has a Test only if a mistake that the test finds would stop the service or its data from being served.
// Each Test needs a mistake in the suite "services", which checks it against the real program.
func Table() []Group {
	return []Group{
		{"Web and proxies", []Program{
			{Name: "Apache", Network: noQuorum(`apache2|httpd`), Executables: []string{"apache2", "httpd", "apache2ctl", "apachectl"}, Test: Test{Command: "`apachectl -t` or `httpd -t`", Checks: apache}},
			{Name: "Caddy", Network: noQuorum(`caddy`), Executables: []string{"caddy"}, Test: Test{Command: "`caddy adapt`, for a Caddyfile", Checks: caddy}},
			{Name: "HAProxy", Network: Network{`haproxy`, NoQuorum, haproxyForwards, "with a frontend in mode `tcp`"}, Executables: []string{"haproxy"}, Renewal: Reload, Test: Test{Command: "`haproxy -c`", Checks: haproxy}},
			{Name: "lighttpd", Network: noQuorum(`lighttpd`), Executables: []string{"lighttpd"}, Test: Test{Command: "`lighttpd -tt`", Checks: getopt{flags: "D", valued: "fm", paths: "fm", keep: "fm", add: "-tt"}.checks}},
			{Name: "nginx", Network: Network{`nginx(-debug)?`, NoQuorum, nginxForwards, "with a `stream` block"}, Executables: []string{"nginx", "nginx-debug"}, Renewal: Handover,
				Test: Test{Command: "`nginx -t`", KeepsUser: true, Checks: getopt{flags: "q", valued: "cpge", paths: "p", keep: "cpge", add: "-t -q"}.checks}},
			{Name: "php-fpm", Network: noQuorum(`php-fpm[0-9.]*|php[0-9.]*-fpm`), Executables: []string{"php-fpm"}, Test: Test{Command: "`php-fpm -t`, unless a script starts it", Checks: phpFPM}},
			{Name: "Squid", Network: Network{`squid`, NoQuorum, always, "always"}, Executables: []string{"squid"}, Test: Test{Command: "`squid -k parse`", Checks: squid}},
			{Name: "Varnish", Network: noQuorum(`varnishd?`)},
		}},
		{"Mail", []Program{
			{Name: "Dovecot", Network: noQuorum(`dovecot`), Executables: []string{"dovecot"}, Test: Test{Command: "`doveconf -n`", Checks: getopt{tool: "doveconf", flags: "F", valued: "c", paths: "c", keep: "c", add: "-n"}.checks}},
			{Name: "Exim", Network: noQuorum(`exim4?`), Executables: []string{"exim"}, Test: Test{Command: "`exim -bV`, and on Debian `update-exim4.conf --check`", InitScript: true, Checks: exim}},
			{Name: "OpenDKIM", Network: noQuorum(`opendkim`), Executables: []string{"opendkim"}, Test: Test{Command: "`opendkim -n`", Checks: getopt{flags: "f", valued: "xpP", paths: "x", keep: "xp", add: "-n", asServer: true}.checks}},
			{Name: "Postfix", Network: noQuorum(`postfix`), Executables: []string{"postfix", "postmulti"}, Test: Test{Command: "`postmap` for `main.cf` and `postconf -M` for `master.cf`, of each instance", Checks: postfix}},
		}},
		{"DNS", []Program{
			{Name: "BIND", Network: noQuorum(`named(-pkcs11)?`), Executables: []string{"named", "named-pkcs11"},
				Test: Test{Command: "`named-checkconf`, also in a chroot. With `-z` for the zones that `rndc` reports as served, or for all if the unit checks them too", Checks: bind}},
			{Name: "dnsdist", Network: noQuorum(`dnsdist`), Executables: []string{"dnsdist"}, Test: Test{Command: "`dnsdist --check-config`", Checks: adding("--check-config")}},
			{Name: "dnsmasq", Network: noQuorum(`dnsmasq`), Executables: []string{"dnsmasq"}, Test: Test{Command: "`dnsmasq --test`", Checks: adding("--test")}},
			{Name: "Knot DNS", Network: noQuorum(`knotd?`), Executables: []string{"knotd"}, Test: Test{Command: "`knotc conf-check`", Checks: getopt{tool: "knotc", valued: "cm", paths: "c", keep: "c", last: "conf-check"}.checks}},
			{Name: "NSD", Network: noQuorum(`nsd`), Executables: []string{"nsd"}, Test: Test{Command: "`nsd-checkconf`", Checks: nsd}},
			{Name: "Unbound", Network: noQuorum(`unbound`), Executables: []string{"unbound"}, Test: Test{Command: "`unbound-checkconf`", Checks: unbound}},
		}},
		{"Databases", []Program{
			{Name: "distributed stores", Network: clustered(`cassandra|ceph-(mon|osd|mds)|clickhouse-.*|cockroach(db)?|couchdb|elasticsearch|glusterd|minio|opensearch|scylla(-server)?`)},
			{Name: "etcd", Network: clustered(`etcd`), Store: byMinorVersion(`etcd(-server)?`)},
			{Name: "MariaDB", Network: clustered(`mariadbd?|garbd?`), Executables: []string{"mariadbd"}, Test: Test{Command: "`mariadbd --help --verbose`. An unknown variable passes if it may belong to a plugin", Checks: mariaDB},
				Store: byMinorVersion(`mariadb([0-9.]*-server(-core)?(-[0-9.]+)?)?|mysql-wsrep-server.*`)},
			{Name: "memcached", Network: noQuorum(`memcached`)},
			{Name: "MongoDB", Network: clustered(`mongo[ds]`), Store: byMinorVersion(`mongod(b(-org|-enterprise)?-server)?|percona-server-mongodb-server`)},
			{Name: "MySQL", Network: clustered(`mysqld?`), Store: Store{ServerNames(`(community-)?mysql(-cluster)?(-community|-commercial)?[0-9.]*-server(-core)?(-[0-9.]+)?|mysqld?`), mysqlSeries,
				"8.0 from 8.0.35 on, 8.4 and 9.7; otherwise each release"}},
			{Name: "Percona Server", Store: Store{ServerNames(`percona-(server|xtradb-cluster)[0-9.]*-server(-core)?(-[0-9.]+)?`), perconaSeries, "8.4 and 9.7; otherwise each release"}},
			{Name: "PostgreSQL", Network: clustered(`postgres(ql(-[0-9.]+)?)?|postmaster`), Executables: []string{"postgres", "postmaster"},
				Test: Test{Command: "`postgres -C` for the settings. The view `pg_hba_file_rules` for `pg_hba.conf`, if the server's user can connect to its socket without a password. " +
					"Libraries and certificates are not loaded", KeepsUser: true, LoadsNoCode: true, Checks: postgres},
				Store: Store{ServerNames(`(percona-)?postgresql(-[0-9.]+|[0-9]*-server)?`), postgresSeries, "the major version"}},
			{Name: "Redis, Valkey", Network: clustered(`(redis|valkey)(-.*)?`), Store: byMinorVersion(`(redis|valkey)[0-9]*(-server)?|redis-stack-server`)},
		}},
		{"Queues", []Program{
			{Name: "Kafka, ZooKeeper", Network: clustered(`(confluent-)?(kafka|zookeeper)|redpanda`)},
			{Name: "NATS", Network: clustered(`nats-server`), Executables: []string{"nats-server"}, Test: Test{Command: "`nats-server -t`", Checks: getopt{valued: "c", paths: "c", keep: "c", needs: "-c", add: "-t"}.checks}},
			{Name: "RabbitMQ", Network: clustered(`rabbitmq-server`), Store: Store{ServerNames(`rabbitmq-server`), First(3), "each release"}}, // its makers support no downgrade
		}},
		{"Directories and logins", []Program{
			{Name: "FreeRADIUS", Network: noQuorum(`freeradius|radiusd`), Executables: []string{"freeradius", "radiusd"},
				Test: Test{Command: "`freeradius -C`", Checks: getopt{flags: "f", valued: "dn", paths: "d", keep: "dn", add: "-C -lstdout", asServer: true, errors: `Error: `}.checks}},
			{Name: "OpenLDAP", Network: clustered(`slapd`), Executables: []string{"slapd"}, Test: Test{Command: "`slaptest -u`", Checks: getopt{valued: "dfFghlnsu", paths: "fF", keep: "fF", add: "-Ttest -u", asServer: true}.checks},
				Store: byMinorVersion(`slapd|(symas-)?openldap-servers?|openldap-ltb`)},
			{Name: "OpenSSH", Network: noQuorum(`sshd`), Executables: []string{"sshd"}, Test: Test{Command: "`sshd -t`", Checks: getopt{flags: "46Ddeiq", valued: "cEfghopu", paths: "fhc", keep: "46cfghop", add: "-t"}.checks}},
			{Name: "Vault, OpenBao", Network: clustered(`vault|(open)?bao`), Units: `vault|openbao`, Restart: Unsafe},
			{Name: "xrdp", Network: noQuorum(`xrdp(-sesman)?`), Units: `xrdp(-sesman)?`, Restart: Unsafe},
			{Name: "display managers", Units: `gdm3?|lightdm|sddm|[klx]dm|greetd|display-manager`, Restart: ByReboot},
			{Name: "login prompts", Units: `(serial-|console-|container-)?getty(@.*)?|autovt@.*|rescue|emergency`, Restart: Idle},
		}},
		{"Files and backups", []Program{
			{Name: "Bacula", Network: noQuorum(`bacula-.*`), Units: `bacula-.*`, Restart: Unsafe},
			{Name: "CUPS", Network: noQuorum(`cupsd|cups-browsed`)},
			{Name: "iSCSI initiator", Units: `iscsid`, Restart: ByReboot},
			{Name: "iSCSI target", Units: `tgt`, Restart: Unsafe},
			{Name: "rpcbind", Network: noQuorum(`rpcbind|rpc\.statd`)},
			{Name: "Samba", Network: noQuorum(`smbd|nmbd|winbindd`), Executables: []string{"smbd", "nmbd", "winbindd"}, Test: Test{Command: "`testparm -s`", Checks: samba}},
		}},
		{"Network and VPN", []Program{
			{Name: "firewalld", Units: `firewalld`, Restart: Unsafe}, // it would drop its run-time rules
			{Name: "keepalived", Units: `keepalived`, Restart: Unsafe},
			{Name: "ModemManager", Units: `ModemManager`, Restart: Unsafe},
			{Name: "network configuration", Network: noQuorum(`NetworkManager|systemd-(networkd|resolved)|dhclient|dhcpcd|avahi-daemon`), Units: `network(ing)?|ifup@.*|NetworkManager|systemd-networkd|wpa_supplicant(@.*)?`, Restart: ByReboot},
			{Name: "Open vSwitch", Units: `ovs-vswitchd|ovsdb-server|openvswitch.*`, Restart: ByReboot},
			{Name: "routing daemons", Units: `bird6?|frr|quagga|zebra|bgpd|ospfd`, Restart: Unsafe},
			{Name: "SSH clients", Network: Network{`ssh`, UnknownQuorum, sshForwards, "with `-R`"}},
			{Name: "tunnels", Network: Network{`autossh|cloudflared|frpc|ghostunnel|socat|spiped|stunnel4?|systemd-socket-proxyd|tailscaled`, UnknownQuorum, always, "always"}},
			{Name: "VPNs", Units: `openvpn.*|tinc(@.*)?|wg-quick@.*|strongswan.*|ipsec`, Restart: Unsafe},
		}},
		{"Time, logs and monitoring", []Program{
			{Name: "chrony", Network: noQuorum(`chronyd?`), Executables: []string{"chronyd"}, Test: Test{Command: "`chronyd -p`", Checks: getopt{flags: "46dnmrRsUx", valued: "fFlLPu", paths: "f", keep: "f", add: "-p", errors: `Fatal error`}.checks}},
			{Name: "Fail2ban", Executables: []string{"fail2ban-server"}, Test: Test{Command: "`fail2ban-server -t`", Checks: fail2ban}},
			{Name: "monitoring agents", Network: noQuorum(`afloat-agent|munin-node|nrpe|node_exporter|prometheus-node-exporter|snmpd|zabbix_agent[d2]`)},
			{Name: "ntpd", Network: noQuorum(`ntpd`)},
			{Name: "rsyslog", Network: noQuorum(`rsyslogd`)},
			{Name: "syslog-ng", Network: noQuorum(`syslog-ng`), Executables: []string{"syslog-ng"}, Test: Test{Command: "`syslog-ng --syntax-only`", Checks: adding("--syntax-only")}},
		}},
		{"Containers, guests and clusters", []Program{
			{Name: "Consul, Nomad", Network: clustered(`consul|nomad`)},
			{Name: "container runtimes", Units: `docker|containerd|crio|podman|lxc.*|lxd|incus|systemd-nspawn@.*|snap\.(docker|lxd)\..*`, Restart: Unsafe},
			{Name: "hypervisors", Units: `libvirtd|virtlogd|virtlockd|virtqemud|xendomains`, Restart: Unsafe},
			{Name: "Kubernetes", Network: clustered(`kubelet|kube-apiserver|k[03]s.*|rke2.*`), Units: `kubelet|k[03]s.*|rke2-.*|snap\.microk8s\..*`, Restart: Unsafe},
			{Name: "cluster managers", Network: clustered(`pacemaker|corosync|patroni`), Units: `pacemaker|corosync|sbd|patroni(@.*)?`, Restart: Unsafe},
		}},
		{"System", []Program{
			{Name: "D-Bus", Units: `dbus(-broker|-daemon)?`, Restart: ByReboot},
			{Name: "sessions", Units: `(systemd-|e)logind|user@[0-9]*`, Restart: ByReboot},
			{Name: "USBGuard", Units: `usbguard`, Restart: Unsafe},
			{Name: "start-up jobs", Units: `cloud-(init.*|config|final)|rc-local`, Restart: Idle},
			{Name: "updaters", Units: `apt-daily.*|unattended-upgrades|dnf-(automatic|makecache).*|afloat-(run-.*|packages-.*|update.*|reboot|hook)`, Restart: Idle},
		}},
	}
}
