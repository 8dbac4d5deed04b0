package servercmd

import (
	"fmt"
	"net"
	"os"
)

// tellReady says to systemd, if that has started the server, that it answers now:
// whoever waited for `systemctl start` can go on.
func tellReady() error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte("READY=1"))
	}
	if err != nil {
		return fmt.Errorf("notify systemd that the server is ready: %w", err)
	}
	return nil
}
