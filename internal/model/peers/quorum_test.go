package peers

import "testing"

func TestQuorum(t *testing.T) {
	public := func(program, service string) Listener { return Listener{Program: program, Service: service} }
	local := func(program, service string) Listener { return Listener{program, service, true} }
	web := func(more ...Listener) []Listener {
		return append([]Listener{public("nginx", "nginx"), public("sshd", "ssh"), local("chronyd", "chrony")}, more...)
	}
	shop := local("python3.11", "shop")
	for name, tt := range map[string]struct {
		serving *Serving
		want    Quorum
	}{
		"an older agent":                   {nil, ""},
		"no listener":                      {&Serving{}, NoQuorum},
		"known services":                   {&Serving{Listeners: web(public("memcached", "memcached"))}, NoQuorum},
		"known by its service":             {&Serving{Listeners: web(public("master", "postfix"))}, NoQuorum},
		"known by its program":             {&Serving{Listeners: web(public("php-fpm8.2", "blog"))}, NoQuorum},
		"an unknown service":               {&Serving{Listeners: web(public("python3.11", "shop"))}, "shop"},
		"a name that only starts alike":    {&Serving{Listeners: web(public("nginx-sync", "nginx-sync"))}, "nginx-sync"},
		"a port outside of any service":    {&Serving{Listeners: web(public("tcp:7789", ""))}, "tcp:7789"},
		"a cluster":                        {&Serving{Listeners: web(public("etcd", "etcd"))}, "etcd"},
		"a cluster in a harmless unit":     {&Serving{Listeners: web(public("etcd", "nginx"))}, "nginx"},
		"an application on loopback":       {&Serving{Listeners: web(shop)}, NoQuorum},
		"beside guests":                    {&Serving{Listeners: web(shop), Guests: true}, ofGuests},
		"only guests":                      {&Serving{Guests: true}, ofGuests},
		"behind forwarded TCP":             {&Serving{Listeners: web(shop), ForwardsTCP: true}, "shop"},
		"forwarded TCP, nothing behind it": {&Serving{Listeners: web(), ForwardsTCP: true}, NoQuorum},
		"a program that can be clustered":  {&Serving{Listeners: web(local("redis-check-rdb", "redis-server"))}, "redis-server"},
		"a service that can be clustered":  {&Serving{Listeners: web(local("beam.smp", "rabbitmq-server"))}, "rabbitmq-server"},
		"more listeners than a report has": {&Serving{Listeners: web(), Incomplete: true}, ofUnlisted},
	} {
		if got := tt.serving.Quorum(); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
