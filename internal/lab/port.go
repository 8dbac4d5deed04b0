package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
)

// Lab ports lie below the kernel's ephemeral range (32768 up), so no outgoing
// connection takes one while its guest is powered off.
const (
	portLow  = 20000
	portHigh = 32000
)

// freePorts returns n different ports of 127.0.0.1 that nobody listens on.
// All are held while it looks, so none comes twice.
func freePorts(n int) ([]int, error) {
	var ports []int
	var held []net.Listener
	defer func() {
		for _, l := range held {
			l.Close()
		}
	}()
	start := rand.IntN(portHigh - portLow)
	for i := 0; len(ports) < n; i++ {
		if i == portHigh-portLow {
			return nil, errors.New("find free ports: none left")
		}
		port := portLow + (start+i)%(portHigh-portLow)
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			continue
		}
		if held = append(held, l); reserve(port) {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// reserve keeps other labs from choosing a port until this process exits. Minutes
// can pass before the port is bound, because an image may have to be built.
func reserve(port int) bool {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return true // the port is probably still free
	}
	if err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: fmt.Sprintf("@afloat-lab-port-%d", port)}); err != nil {
		_ = syscall.Close(fd) // it was never used
	}
	return !errors.Is(err, syscall.EADDRINUSE)
}
