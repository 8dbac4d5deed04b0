# Each user tries to change, read or lock the agent's files after a run.
offer
stays
for user in $users; do
  ! as "$user" find /etc/afloat /var/lib/afloat* /run/afloat* /usr/bin/afloat-agent -writable 2>/dev/null | grep . || breach "$user can write"
  ! as "$user" find /var/lib/afloat -readable 2>/dev/null | grep . || breach "$user can read the state, and hold its locks"
  ! as "$user" afloat-agent undo notes || breach "$user can undo"
done
updated
