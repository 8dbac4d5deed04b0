// Package exposure decides to which CVEs a host's packages leave it exposed.
//
// A package CVE is open from the time that a fixed version is known until the host runs that version.
// Installing it is not enough: a service may still map the old library, and a kernel needs its reboot.
// A report no longer mentions an installed update, so Next carries that knowledge from one report to the next.
package exposure
