// Package gate decides from crashes, reboots and metrics whether a rollout continues, holds or
// reverts. StopRules lists the rules, and docs/explanation/gate.md explains them to operators.
//
// A fixed limit such as "1 crash per 1,000 hosts" has no clock: at 0.2 crashes per host-year, a
// healthy fleet exceeds it in 1.8 days. The gate therefore keeps an e-value (see Evidence), which
// users see as the risk score. It is the mean of three parts, for n crashes where m are expected:
//
//   - Apply: the mean of r^n exp(-(r-1)m) over r in 10, 100, 1000 and 10000.
//   - Steady: the same over r in 2, 3, 5, 10, 30 and 100.
//   - Control: a likelihood ratio for the arm in which each crash occurred (see ArmComparison).
//
// The test is one-sided, so a patch that lowers the crash rate never triggers it. Late reports only
// lower the e-value, and offline hosts add no exposure.
//
// The rules that count events (the cap, early boots and lost reboots) compare a Poisson tail with
// their part of the Allowance: see atCount. With the defaults, 2 lost reboots revert if up to 4
// hosts came back, 3 if 20 did, and 10 if 300 did.
//
// The inputs come from hosts' reports: Crashes finds the new crashes and the live patch that each belongs to,
// and Exposure adds up how long hosts have run it. JudgeBudget decides whether enough of a policy's error
// budget is left for disruptive actions.
package gate
