package software

// Table returns the rows by purpose. docs/reference/software.md is generated from it.
//
// A row has a Test only if a mistake that the test finds would stop the service or its data from being served.
// Each Test needs a mistake in the suite "services", which checks it against the real program.
func Table() []Group {
	return []Group{
		{"Web and proxies", []Program{
			{Name: "Apache", Executables: []string{"apache2", "httpd", "apache2ctl", "apachectl"}, Test: Test{Command: "`apachectl -t` or `httpd -t`", Checks: apache}},
			{Name: "Caddy", Executables: []string{"caddy"}, Test: Test{Command: "`caddy adapt`, for a Caddyfile", Checks: caddy}},
			{Name: "HAProxy", Executables: []string{"haproxy"}, Renewal: Reload, Test: Test{Command: "`haproxy -c`", Checks: haproxy}},
			{Name: "lighttpd", Executables: []string{"lighttpd"}, Test: Test{Command: "`lighttpd -tt`", Checks: getopt{flags: "D", valued: "fm", paths: "fm", keep: "fm", add: "-tt"}.checks}},
			{Name: "nginx", Executables: []string{"nginx", "nginx-debug"}, Renewal: Handover,
				Test: Test{Command: "`nginx -t`", KeepsUser: true, Checks: getopt{flags: "q", valued: "cpge", paths: "p", keep: "cpge", add: "-t -q"}.checks}},
			{Name: "php-fpm", Executables: []string{"php-fpm"}, Test: Test{Command: "`php-fpm -t`, unless a script starts it", Checks: phpFPM}},
			{Name: "Squid", Executables: []string{"squid"}, Test: Test{Command: "`squid -k parse`", Checks: squid}},
		}},
		{"Mail", []Program{
			{Name: "Dovecot", Executables: []string{"dovecot"}, Test: Test{Command: "`doveconf -n`", Checks: getopt{tool: "doveconf", flags: "F", valued: "c", paths: "c", keep: "c", add: "-n"}.checks}},
			{Name: "Exim", Executables: []string{"exim"}, Test: Test{Command: "`exim -bV`, and on Debian `update-exim4.conf --check`", InitScript: true, Checks: exim}},
			{Name: "OpenDKIM", Executables: []string{"opendkim"}, Test: Test{Command: "`opendkim -n`", Checks: getopt{flags: "f", valued: "xpP", paths: "x", keep: "xp", add: "-n", asServer: true}.checks}},
			{Name: "Postfix", Executables: []string{"postfix", "postmulti"}, Test: Test{Command: "`postmap` for `main.cf` and `postconf -M` for `master.cf`, of each instance", Checks: postfix}},
		}},
		{"DNS", []Program{
			{Name: "BIND", Executables: []string{"named", "named-pkcs11"},
				Test: Test{Command: "`named-checkconf`, also in a chroot. With `-z` for the zones that `rndc` reports as served, or for all if the unit checks them too", Checks: bind}},
			{Name: "dnsdist", Executables: []string{"dnsdist"}, Test: Test{Command: "`dnsdist --check-config`", Checks: adding("--check-config")}},
			{Name: "dnsmasq", Executables: []string{"dnsmasq"}, Test: Test{Command: "`dnsmasq --test`", Checks: adding("--test")}},
			{Name: "Knot DNS", Executables: []string{"knotd"}, Test: Test{Command: "`knotc conf-check`", Checks: getopt{tool: "knotc", valued: "cm", paths: "c", keep: "c", last: "conf-check"}.checks}},
			{Name: "NSD", Executables: []string{"nsd"}, Test: Test{Command: "`nsd-checkconf`", Checks: nsd}},
			{Name: "Unbound", Executables: []string{"unbound"}, Test: Test{Command: "`unbound-checkconf`", Checks: unbound}},
		}},
		{"Databases", []Program{
			{Name: "etcd", Store: byMinorVersion(`etcd(-server)?`)},
			{Name: "MariaDB", Executables: []string{"mariadbd"}, Test: Test{Command: "`mariadbd --help --verbose`. An unknown variable passes if it may belong to a plugin", Checks: mariaDB},
				Store: byMinorVersion(`mariadb([0-9.]*-server(-core)?(-[0-9.]+)?)?|mysql-wsrep-server.*`)},
			{Name: "MongoDB", Store: byMinorVersion(`mongod(b(-org|-enterprise)?-server)?|percona-server-mongodb-server`)},
			{Name: "MySQL", Store: Store{ServerNames(`(community-)?mysql(-cluster)?(-community|-commercial)?[0-9.]*-server(-core)?(-[0-9.]+)?|mysqld?`), mysqlSeries,
				"8.0 from 8.0.35 on, 8.4 and 9.7; otherwise each release"}},
			{Name: "Percona Server", Store: Store{ServerNames(`percona-(server|xtradb-cluster)[0-9.]*-server(-core)?(-[0-9.]+)?`), perconaSeries, "8.4 and 9.7; otherwise each release"}},
			{Name: "PostgreSQL", Executables: []string{"postgres", "postmaster"},
				Test: Test{Command: "`postgres -C` for the settings. The view `pg_hba_file_rules` for `pg_hba.conf`, if the server's user can connect to its socket without a password. " +
					"Libraries and certificates are not loaded", KeepsUser: true, LoadsNoCode: true, Checks: postgres},
				Store: Store{ServerNames(`(percona-)?postgresql(-[0-9.]+|[0-9]*-server)?`), postgresSeries, "the major version"}},
			{Name: "Redis, Valkey", Store: byMinorVersion(`(redis|valkey)[0-9]*(-server)?|redis-stack-server`)},
		}},
		{"Queues", []Program{
			{Name: "NATS", Executables: []string{"nats-server"}, Test: Test{Command: "`nats-server -t`", Checks: getopt{valued: "c", paths: "c", keep: "c", needs: "-c", add: "-t"}.checks}},
			{Name: "RabbitMQ", Store: Store{ServerNames(`rabbitmq-server`), First(3), "each release"}}, // its makers support no downgrade
		}},
		{"Directories and logins", []Program{
			{Name: "FreeRADIUS", Executables: []string{"freeradius", "radiusd"},
				Test: Test{Command: "`freeradius -C`", Checks: getopt{flags: "f", valued: "dn", paths: "d", keep: "dn", add: "-C -lstdout", asServer: true, errors: `Error: `}.checks}},
			{Name: "OpenLDAP", Executables: []string{"slapd"}, Test: Test{Command: "`slaptest -u`", Checks: getopt{valued: "dfFghlnsu", paths: "fF", keep: "fF", add: "-Ttest -u", asServer: true}.checks},
				Store: byMinorVersion(`slapd|(symas-)?openldap-servers?|openldap-ltb`)},
			{Name: "OpenSSH", Executables: []string{"sshd"}, Test: Test{Command: "`sshd -t`", Checks: getopt{flags: "46Ddeiq", valued: "cEfghopu", paths: "fhc", keep: "46cfghop", add: "-t"}.checks}},
			{Name: "Vault, OpenBao", Units: `vault|openbao`, Restart: Unsafe},
			{Name: "xrdp", Units: `xrdp(-sesman)?`, Restart: Unsafe},
			{Name: "display managers", Units: `gdm3?|lightdm|sddm|[klx]dm|greetd|display-manager`, Restart: ByReboot},
			{Name: "login prompts", Units: `(serial-|console-|container-)?getty(@.*)?|autovt@.*|rescue|emergency`, Restart: Idle},
		}},
		{"Files and backups", []Program{
			{Name: "Bacula", Units: `bacula-.*`, Restart: Unsafe},
			{Name: "iSCSI initiator", Units: `iscsid`, Restart: ByReboot},
			{Name: "iSCSI target", Units: `tgt`, Restart: Unsafe},
			{Name: "Samba", Executables: []string{"smbd", "nmbd", "winbindd"}, Test: Test{Command: "`testparm -s`", Checks: samba}},
		}},
		{"Network and VPN", []Program{
			{Name: "firewalld", Units: `firewalld`, Restart: Unsafe}, // it would drop its run-time rules
			{Name: "keepalived", Units: `keepalived`, Restart: Unsafe},
			{Name: "ModemManager", Units: `ModemManager`, Restart: Unsafe},
			{Name: "network configuration", Units: `network(ing)?|ifup@.*|NetworkManager|systemd-networkd|wpa_supplicant(@.*)?`, Restart: ByReboot},
			{Name: "Open vSwitch", Units: `ovs-vswitchd|ovsdb-server|openvswitch.*`, Restart: ByReboot},
			{Name: "routing daemons", Units: `bird6?|frr|quagga|zebra|bgpd|ospfd`, Restart: Unsafe},
			{Name: "VPNs", Units: `openvpn.*|tinc(@.*)?|wg-quick@.*|strongswan.*|ipsec`, Restart: Unsafe},
		}},
		{"Time, logs and monitoring", []Program{
			{Name: "chrony", Executables: []string{"chronyd"}, Test: Test{Command: "`chronyd -p`", Checks: getopt{flags: "46dnmrRsUx", valued: "fFlLPu", paths: "f", keep: "f", add: "-p", errors: `Fatal error`}.checks}},
			{Name: "Fail2ban", Executables: []string{"fail2ban-server"}, Test: Test{Command: "`fail2ban-server -t`", Checks: fail2ban}},
			{Name: "syslog-ng", Executables: []string{"syslog-ng"}, Test: Test{Command: "`syslog-ng --syntax-only`", Checks: adding("--syntax-only")}},
		}},
		{"Containers, guests and clusters", []Program{
			{Name: "container runtimes", Units: `docker|containerd|crio|podman|lxc.*|lxd|incus|systemd-nspawn@.*|snap\.(docker|lxd)\..*`, Restart: Unsafe},
			{Name: "hypervisors", Units: `libvirtd|virtlogd|virtlockd|virtqemud|xendomains`, Restart: Unsafe},
			{Name: "Kubernetes", Units: `kubelet|k[03]s.*|rke2-.*|snap\.microk8s\..*`, Restart: Unsafe},
			{Name: "cluster managers", Units: `pacemaker|corosync|sbd|patroni(@.*)?`, Restart: Unsafe},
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
