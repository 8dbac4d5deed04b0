# The owner of the metrics directory links the file to root's FIFO, and the directory to one of root's.
offer
trap_fifo '<'
mkdir -m 700 $work/private
for user in $users; do
  as "$user" ln -s $work/fifo "$work/$user/afloat-update.prom"
  as "$user" ln -s $work/private "$work/$user/exporter"
  as "$user" mkfifo "$work/$user/fifo-update.prom"
  for file in afloat exporter/marker fifo plain; do
    limit=40 update --metrics "$work/$user/$file.prom" >/dev/null
    no_root_marker
  done
done
everyone_has plain-update.prom
updated
