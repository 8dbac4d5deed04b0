// Relay stands in for afloat in the shell commands and scripts of tests. It passes its call to a
// worker of package clitest, or else executes the real program. It imports as little as possible,
// because its start is all that a call costs.
package main

import (
	"os"
	"syscall"
)

func main() {
	if code, served := relay(os.Getenv("AFLOAT_TEST_WORKERS")); served {
		os.Exit(code)
	}
	self, err := os.Executable()
	if err == nil {
		self, err = os.Readlink(self + ".real")
	}
	if err == nil {
		err = syscall.Exec(self, os.Args, os.Environ())
	}
	os.Stderr.WriteString("relay: " + err.Error() + "\n")
	os.Exit(failed)
}

// failed is an exit code that afloat does not use.
const failed = 125

// relay sends the call in the format of clitest's call.encode, and waits for the result.
func relay(socket string) (code int, served bool) {
	dir, err := syscall.Getwd()
	if err != nil {
		return 0, false
	}
	var message []byte
	for _, variable := range os.Environ() {
		message = append(message, "e"+variable+"\x00"...)
	}
	for _, arg := range os.Args {
		message = append(message, "a"+arg+"\x00"...)
	}
	message = append(message, "d"+dir+"\x00"...)
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	if err != nil || socket == "" || syscall.Connect(fd, &syscall.SockaddrUnix{Name: socket}) != nil {
		return 0, false
	}
	if syscall.Sendmsg(fd, message, syscall.UnixRights(0, 1, 2), nil, 0) != nil {
		return 0, false
	}
	var answer [2]byte // whether the call was served, and its exit code
	if _, err := os.NewFile(uintptr(fd), "workers").Read(answer[:]); err != nil {
		os.Stderr.WriteString("relay: " + err.Error() + "\n")
		return failed, true
	}
	return int(answer[1]), answer[0] == 1
}
