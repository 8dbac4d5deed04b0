// Package auditlog writes the audit trail. It appends to the hash chain in order, rate-limits
// refusals, and sends the chain's signed head to witnesses.
package auditlog
