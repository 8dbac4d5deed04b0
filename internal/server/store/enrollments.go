package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

// RegistryCopy is the file in the state directory of a standalone server that ParseRegistryCopy reads.
const RegistryCopy = copyName

// Enrollments are the records of hosts and join tokens.
type Enrollments struct {
	Hosts  []enrol.Registration
	Tokens []enrol.Token
}

// Enrollments returns all of them, including the revoked ones.
func (s *Store) Enrollments(ctx context.Context) (Enrollments, error) {
	hosts, hostsErr := s.Hosts(ctx)
	tokens, tokensErr := s.Tokens(ctx)
	return Enrollments{hosts, tokens}, errors.Join(hostsErr, tokensErr)
}

// ParseRegistryCopy returns each version of the records in a server's second copy, and counts the
// damaged lines. All lines of another owner are damaged.
func ParseRegistryCopy(data []byte, owner string) (all Enrollments, damaged int) {
	for line := range bytes.Lines(data) {
		e, ok := parseLine(line, owner)
		switch {
		case ok && e.Bucket == "AFLOAT_HOSTS":
			all.Hosts, ok = appendDecoded(all.Hosts, e.Value)
		case ok && e.Bucket == "AFLOAT_TOKENS":
			all.Tokens, ok = appendDecoded(all.Tokens, e.Value)
		}
		if !ok {
			damaged++
		}
	}
	return all, damaged
}

func appendDecoded[T any](list []T, data []byte) ([]T, bool) {
	var v T
	if json.Unmarshal(data, &v) != nil {
		return list, false
	}
	return append(list, v), true
}
