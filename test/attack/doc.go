// Package attack plays what went wrong once, or might, against a real server and
// real agents: lies, floods, forged evidence, a stolen server. It holds tests
// only. To add an attack, write a function that returns what the attacker got,
// "" for nothing, and name it in the list of its file.
package attack
