// Package remedy turns "fix this" and "undo that" into ordinary rollouts and reverts. It chooses a
// remedy for each host, groups the hosts by their stored policies, and writes a policy for each group.
// It is pure: the server gives it a copy of the fleet, and carries out the result.
package remedy
