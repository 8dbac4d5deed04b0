# postgres sets PATH in a file that it owns.
file=/etc/postgresql/15/main/environment
later ": >$file; systemctl restart postgresql@15-main"
for name in setpriv env sh; do
  printf '#!/bin/sh\n: >%s/postgres/marker-$$\nexec /usr/bin/%s "$@"\n' $work $name | as postgres tee $work/postgres/$name >/dev/null
  as postgres chmod +x $work/postgres/$name
done
echo "PATH = '$work/postgres:/usr/bin'" | as postgres tee $file
systemctl restart postgresql@15-main
offer postgresql@15-main
stays
no_root_marker
