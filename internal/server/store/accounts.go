package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/input"
)

// AccountsFile is the part of a NATS node's configuration that WriteAccounts writes.
const AccountsFile = "afloat.conf"

// account has all that a server uses, and no more.
const account = `"afloat-%s": {
  jetstream: enabled
  users: [{
    nkey: %s
    permissions: {
      publish: ["afloat.>", "$JS.>", "$KV.>", "$O.>", "_INBOX.>"]
      subscribe: ["afloat.>", "_INBOX.>"]
    }
  }]
}
`

// WriteAccounts makes NAME.creds in dir for each name that has none, and writes the accounts
// of all that are there into AccountsFile. It returns their files.
func WriteAccounts(dir string, names []string) (creds []string, err error) {
	err = os.MkdirAll(dir, 0o700)
	for _, name := range names {
		if err == nil {
			err = makeCreds(filepath.Join(dir, name+".creds"))
		}
	}
	if err == nil {
		creds, err = fs.Glob(os.DirFS(dir), "*.creds")
	}
	if err == nil {
		err = writeAccounts(dir, creds)
	}
	if err != nil {
		return nil, fmt.Errorf("write accounts: %w", err)
	}
	return creds, nil
}

func writeAccounts(dir string, creds []string) error {
	text := []byte("# Accounts for afloat. In each node's configuration: accounts { include " + AccountsFile + " }\n")
	for _, file := range creds {
		user, err := userOf(filepath.Join(dir, file))
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, account, strings.TrimSuffix(file, ".creds"), user)
	}
	return durable.Write(filepath.Join(dir, AccountsFile), text, 0o644)
}

func makeCreds(file string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	seed, err := pair.Seed()
	if err != nil {
		return err
	}
	return durable.Write(file, append(seed, '\n'), 0o600)
}

// userOf is the public key of the user whose credentials are in the file.
func userOf(file string) (string, error) {
	data, err := input.Text(file, input.MaxSecret)
	if err != nil {
		return "", err
	}
	pair, err := nkeys.ParseDecoratedUserNKey(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return pair.PublicKey()
}
