# A control: the workers of a restarted service keep faulting, which only the kernel's log shows.
offer nginx
while_installed <<<'pid=$(pgrep -o -u www-data -x nginx) && log-fault nginx $pid && kill -KILL $pid'
is_undone
