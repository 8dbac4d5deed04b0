// Package eligible decides what each host gets from a rollout.
//
// When a rollout starts, Of freezes the policy's target to exact versions, from the updates that hosts
// report, so that the last host gets what the canary got. Afterwards the package returns what one host would
// get, or the one fact about the host that prevents it. Waves, budgets and holds belong to plan and gate.
package eligible
