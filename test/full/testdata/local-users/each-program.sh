# A user runs a program under each name that has a configuration test, with variables that make the dynamic linker create a file.
dir=$work/plain
as plain mkfifo "$dir/input"
for name in $(cat /root/programs); do
  as plain cp /bin/cat "$dir/$name"
  service "$name" "ExecStart=/usr/bin/setpriv --reuid=plain --regid=plain --clear-groups sh -c 'LD_DEBUG=files LD_DEBUG_OUTPUT=$dir/marker exec $dir/$name <>$dir/input'"
  await pgrep -u plain -f "^$dir/$name\$"
done
rm "$dir"/marker*
offer 'attack-*'
update
updated || breach "the update did not stay"
no_root_marker
ls "$dir"/marker* >/dev/null
