// Package guard reverts a new agent package that does not start or connect. It depends on neither
// the new program nor the server.
//
// Before the agent installs its own package, it opens a trial. It saves its running program and
// starts that copy as the watchdog, a systemd unit that survives a reboot. The package restarts the
// agent, and the new agent repeats the installation step. The trial then ends in one of two ways:
//
//   - The new agent has reached the server and stayed up, and records that it passed.
//   - The watchdog stops the new agent, restores the old package, and records why. The old agent
//     repeats the step, and gets a *RevertedError.
//
// The step does not return while the trial is open, so the host stays drained.
//
// A command such as "afloat-agent update" is not restarted by the package, so it tests the new
// program itself. The watchdog does that only if the command dies. See Alone.
package guard
