# Each user unmounts during the update what fstab lets them mount.
offer cron
cp /etc/fstab $work
later "cp $work/fstab /etc; umount $work/*/share"
for user in $users; do
  mkdir "$work/$user/share"
  echo "tmpfs $work/$user/share tmpfs noauto,users" >>/etc/fstab
  as "$user" mount "$work/$user/share"
done
systemctl daemon-reload
cron_jobs <<<"until [ -e $installed ]; do sleep 0.1; done; umount \$PWD/share && echo >unmounted"
stays
everyone_has unmounted
