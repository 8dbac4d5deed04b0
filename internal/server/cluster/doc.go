// Package cluster connects a server to its store, its hosts and the other servers.
//
// Topology has two implementations. A Standalone server embeds the store and always leads. A ClusterNode
// shares a NATS cluster with others, relays its hosts' messages to the leader, and contends for the lead. A
// Syncer exchanges one shard's posts with the other shards of a fleet.
//
// The EmergencyStop (afloat stop --all) depends on neither the store nor the event loop, so a stop reaches
// the hosts and survives a restart while those hang.
package cluster
