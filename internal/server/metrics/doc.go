// Package metrics queries Prometheus, or a store that speaks its protocol, and Alertmanager.
//
// A Meter compares hosts before and after a change with unchanged hosts. A BudgetMeter measures error
// budgets. Both run beside the event loop, and engine/gate judges their results.
package metrics
