# Each user forges a row of /proc/net/unix about nginx's socket, and removes it during the update.
offer nginx
inode=$(awk '$2 ~ /:1F40$/ && $4 == "0A" {print $10; exit}' /proc/net/tcp)
cat >$work/forge <<END
use Socket; socket \$s, AF_UNIX, SOCK_STREAM, 0;
bind \$s, pack_sockaddr_un "\0\$<\n0: 2 0 00010000 1 1 $inode /run/forged.sock" or die;
open \$done, ">", "forged"; syswrite \$done, 1;
select undef, undef, undef, 0.1 until -e "$installed";
END
cron_jobs <<<"perl $work/forge"
everyone_has forged
stays
