package store

import (
	"fmt"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/input"
)

// credsFile is the path of NATS credentials. It is read for each connection, so that a renewed
// file takes effect without a restart.
type credsFile string

func (f credsFile) jwt() (string, error) {
	text, err := input.Text(string(f), input.MaxSecret)
	if err != nil {
		return "", fmt.Errorf("read credentials: %w", err)
	}
	return nkeys.ParseDecoratedJWT(text)
}

func (f credsFile) sign(nonce []byte) ([]byte, error) {
	text, err := input.Text(string(f), input.MaxSecret)
	if err != nil {
		return nil, fmt.Errorf("read credentials: %w", err)
	}
	pair, err := nkeys.ParseDecoratedUserNKey(text)
	if err != nil {
		return nil, fmt.Errorf("read credentials: %s: %w", f, err)
	}
	defer pair.Wipe()
	return pair.Sign(nonce)
}
