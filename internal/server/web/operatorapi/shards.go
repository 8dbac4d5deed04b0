package web

import (
	"net/http"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

func (o *operators) forgetShard(r *http.Request, who audit.Actor, req api.Named) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return struct{}{}, o.server.ForgetShard(r.Context(), who, req.ID, req.Reason)
}

// shardNeeds are the shards that rollouts wait for.
func shardNeeds(all []api.Shard) (needs []api.Need) {
	for _, s := range all {
		do := "bring its server back, or: afloat cluster forget " + s.Name + " --reason ..."
		if s.Own {
			do = "see that all shards have the same shard-nats and shard-creds, and each its own name"
		}
		if s.Trouble != "" {
			needs = append(needs, api.Need{Text: s.Trouble + "; rollouts with budgets over all shards wait, and a stop does not reach all", Do: do})
		}
	}
	return needs
}

// clusterNeeds are the NATS nodes and the servers that are away.
func clusterNeeds(status api.Status) (needs []api.Need) {
	if status.Cluster != "" {
		needs = append(needs, api.Need{Text: status.Cluster, Do: "see to the NATS nodes"})
	}
	for _, s := range status.Servers {
		text := "the server at " + strings.Join(s.HTTPS, ", ") + " is away: its hosts turn to the others within a minute"
		if s.Gateway != "" {
			text = "the gateway at " + strings.Join(s.HTTPS, ", ") + " is away: hosts with " + s.Gateway + " are cut off unless they reach another server"
		}
		if s.Away {
			needs = append(needs, api.Need{Text: text, Do: "systemctl status afloat, on that machine; one that was retired is forgotten after an hour"})
		}
	}
	return needs
}
