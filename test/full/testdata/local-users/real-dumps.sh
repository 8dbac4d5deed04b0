# A control: the workers of a restarted service dump core with the update.
offer nginx
while_installed <<<'dump-core $(pgrep -n -u www-data -x nginx)'
is_undone --verify-within 80s --settle-for 8s
