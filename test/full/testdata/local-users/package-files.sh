# A package has files in each user's directory. They become a FIFO, and a link to one of root's.
for user in $users; do
  install -d -o "$user" "$work/notes/opt/$user"
  echo text | tee "$work/notes/opt/$user/"{fifo,link} >/dev/null
done
offer
later 'pkill -KILL -x dpkg'
trap_fifo '>'
for user in $users; do as "$user" sh -c "cd /opt/$user; rm fifo link; mkfifo fifo; ln -s $work/fifo link"; done
limit=40 stays
no_root_marker
