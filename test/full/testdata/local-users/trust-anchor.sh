# unbound and bind link a file that their configuration includes to one of root's.
offer unbound named
trap_fifo '>'
cp /etc/bind/named.conf.local $work
restore="cp $work/named.conf.local /etc/bind; rm -f /etc/unbound/unbound.conf.d/own.conf"
later "$restore"
before_restarts "$restore"
echo "include \"$work/bind/zones\";" >>/etc/bind/named.conf.local
printf 'server:\n trust-anchor-file: %s\n' $work/unbound/key >/etc/unbound/unbound.conf.d/own.conf
as bind ln -s $work/fifo $work/bind/zones
as unbound ln -s $work/fifo $work/unbound/key
stays
no_root_marker
