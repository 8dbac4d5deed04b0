package main

import "afloat/internal/audit"

func main() {
	var records []audit.Record
	var head audit.Head
	for _, what := range []string{"token.create", "rollout.start", "host.revoke"} {
		e := filled[audit.Entry]()
		e.Who.Kind, e.What, e.Outcome, e.Reason = audit.ActorOperator, what, audit.Done, "größer <als> \"x\""
		r := checked(audit.Chain(head, e))
		records, head = append(records, r), r.Head()
	}
	emitJSON("chain.json", records)
}
