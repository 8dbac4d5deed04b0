// Package hosthistory is the append-only record of what changed on each host.
//
// Hosts number their changes, and repeat them until the server has stored them. The Service keeps a
// cursor for each host, so a crash, a failover or a restore neither loses nor repeats an entry. The
// event loop adds the rollout's policy and who asked, because an entry outlives its rollout.
//
// Entries are stored in the order of their arrival, in segments. Only the newest segment is ever
// rewritten, and only to append to it. Memory has a summary of each segment, with a Bloom filter of
// its hosts, packages and rollouts, so a query reads only the segments that concern it. Index files
// and a checkpoint speed up the start; if they are lost, summaries and cursors are rebuilt from the segments.
package hosthistory
