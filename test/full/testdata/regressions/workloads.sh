# Sets up the runtimes for a host that is itself a container: it has no keyring and no device filter, and cannot write to /proc/sys.
# There is no registry, so the image localhost/idle is made of the host's busybox. /srv/flags is shared with each container.
cat >/usr/local/bin/lab-runc <<'END'
#!/bin/bash
for word; do
  words+=("$word")
  [ "$word" != create ] || words+=(--no-new-keyring)
done
exec runc --rootless=true "${words[@]}"
END
chmod +x /usr/local/bin/lab-runc
mkdir -p /etc/docker /etc/containers /srv/image/bin /srv/flags
cat >/etc/docker/daemon.json <<'END'
{"exec-opts": ["native.cgroupdriver=cgroupfs"], "storage-driver": "vfs", "ip-forward": false,
 "default-runtime": "lab", "runtimes": {"lab": {"path": "/usr/local/bin/lab-runc"}}}
END
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' >/etc/containers/storage.conf
printf '[containers]\nkeyring = false\ncgroups = "disabled"\ndefault_sysctls = []\ndefault_ulimits = []\n[engine]\nruntime = "crun"\n' >/etc/containers/containers.conf
cp --parents -L /usr/bin/busybox $(ldd /usr/bin/busybox | grep -o '/[^ ]*') /srv/image
for name in sh sleep test; do ln -s /usr/bin/busybox /srv/image/bin/$name; done
tar -C /srv/image -cf /srv/image.tar .

# idle RUNTIME NAME [OPTION...] runs a container until /srv/flags/NAME exists. It then exits with the code in that file.
cat >/usr/local/bin/idle <<'END'
#!/bin/sh -e
runtime=$1 name=$2
shift 2
"$runtime" image inspect localhost/idle >/dev/null 2>&1 || "$runtime" import /srv/image.tar localhost/idle
exec "$runtime" run --detach --name "$name" --network none --volume /srv/flags:/flags --env PATH=/bin "$@" localhost/idle \
  sh -c 'trap "exit 0" TERM; until test -s /flags/$0; do sleep 1; done; read code </flags/$0; exit $code' "$name"
END
# state RUNTIME FIELD VALUE NAME... succeeds if a field of each container's state has a value.
cat >/usr/local/bin/state <<'END'
#!/bin/sh -e
runtime=$1 field=$2 value=$3
shift 3
for name; do [ "$("$runtime" container inspect --format "{{.State.$field}}" "$name")" = "$value" ]; done
END
chmod +x /usr/local/bin/idle /usr/local/bin/state
