package wire

import (
	"encoding/base64"
	"strings"

	"github.com/nats-io/nkeys"
)

// ContextHello begins the protocol name that Hello makes.
const ContextHello = "afloat-host/1"

// Hello is a protocol name (ALPN) that a host offers in each TLS handshake, so
// that the server can tell it from strangers at its address before the handshake
// costs anything. It gives no rights: who copies it off the line can only use up
// what this one host may ask for.
func Hello(pair nkeys.KeyPair) (string, error) {
	public, err := pair.PublicKey()
	if err != nil {
		return "", err
	}
	sig, err := pair.Sign([]byte(ContextHello + "\n" + public))
	if err != nil {
		return "", err
	}
	return strings.Join([]string{ContextHello, public, base64.RawURLEncoding.EncodeToString(sig)}, " "), nil
}

// Greeter is the public nkey in a Hello, "" if none of the protocols is one. It
// asks known before it checks the signature, which costs more.
func Greeter(protocols []string, known func(nkey string) bool) string {
	for _, p := range protocols {
		parts := strings.Split(p, " ")
		if len(parts) != 3 || parts[0] != ContextHello || !known(parts[1]) {
			continue
		}
		sig, err := base64.RawURLEncoding.DecodeString(parts[2])
		if err != nil {
			return ""
		}
		pair, err := nkeys.FromPublicKey(parts[1])
		if err != nil || pair.Verify([]byte(ContextHello+"\n"+parts[1]), sig) != nil {
			return ""
		}
		return parts[1] // one signature for each handshake
	}
	return ""
}
