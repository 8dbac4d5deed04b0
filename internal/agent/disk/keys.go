package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// Keyring returns the pinned keys with the rotations that the host has accepted. A damaged file
// is an error, because ignoring it would revive retired keys.
func (s Bundles) Keyring() (bundle.Keyring, error) {
	pinned, err := s.Keys()
	if err != nil {
		return bundle.Keyring{}, err
	}
	ring := bundle.Keyring{Pinned: pinned, PinnedOnly: s.PinnedOnly}
	data, err := safefile.ReadFile(s.Histories)
	if errors.Is(err, fs.ErrNotExist) {
		return ring, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &ring.Histories)
	}
	for _, h := range ring.Histories {
		if err == nil {
			err = h.Verify()
		}
	}
	if err != nil {
		return bundle.Keyring{}, fmt.Errorf("read %s: %w; remove the file and restart the agent to fetch the key rotations again", s.Histories, err)
	}
	return ring, nil
}

// follow accepts a key history and stores it. The caller holds the journal's lock.
func (s Bundles) follow(h bundle.KeyHistory) (bundle.Keyring, error) {
	before, err := s.Keyring()
	if err != nil {
		return before, err
	}
	ring, err := before.With(h)
	if err != nil || reflect.DeepEqual(ring.Histories, before.Histories) {
		return ring, err
	}
	data, err := json.Marshal(ring.Histories)
	if err != nil {
		return before, err
	}
	return ring, safefile.Replace(s.Histories, data, 0o600)
}
