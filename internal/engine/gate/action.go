package gate

import "strings"

// afterAction rewords the evidence of no crash for a target that is not a patch, such as a restart.
func afterAction(text string) string {
	return strings.NewReplacer(
		"no host has run the patch for a minute yet", "no crash so far, in less than a minute of observation",
		"the patch has run for only", "the hosts were observed for only",
		"since the patch was applied", "since the change",
	).Replace(text)
}
