// Package plan decides which hosts may start next, within the waves and budgets.
//
// A Planner is told each host's state, one change at a time. Next admits hosts greedily and in order, as long
// as every budget holds. Hosts are known only by a dense index, so a million of them need little memory. A
// host that a budget stops is parked until that budget has room, so a step costs what has changed, not what
// is waiting. The result is the same as if every host were tried each time.
//
// The leaders of a sharded fleet share their budgets through a Board, which keeps each shard's last Post in
// one agreed order. Only the shard with the oldest post admits hosts, and its next post counts them and
// passes the turn on. It has therefore seen every earlier admission, without a clock or a lock that could
// expire.
package plan
