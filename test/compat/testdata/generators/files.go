package main

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/shield"
)

func main() {
	emitJSON("archive.json", filled[explain.Status]())
	emitJSON("before-reboot.json", filled[probe.State]())
	emitJSON("kit.json", filled[kit.Info]())
	emitJSON("module-history.json", filled[shield.History]())
	emitJSON("peer.json", filled[api.Peer]())
	post := filled[plan.Post]()
	for _, answer := range post.Answers {
		count := answer.Groups["key"]
		count.Hosts = 3 // at least Out and Cold together
		answer.Groups["key"] = count
	}
	emit("post", checked(post.Encode()))
	emitJSON("post.json", post)
	rules := shield.Rules{Orders: []shield.Order{{Rollout: "r1", Modules: []string{"sctp", "tipc"}, Days: 30, Until: "CVE-2026-0001"}}, Blocked: []string{"sctp", "tipc"}}
	emit("modprobe.conf", []byte(rules.String()))
	emitJSON("modprobe.json", rules)
}
