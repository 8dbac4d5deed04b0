package vendors

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// CVEs is a set of CVE IDs: the differences between the sorted IDs, as varints in base64. One level
// can fix thousands, and this takes about two bytes for each, so every report can carry the whole set.
type CVEs string

const (
	maxCVEs    = 4000
	maxPacked  = 24 << 10 // bytes; enough for any maxCVEs IDs
	yearFactor = 100_000_000
)

var cveID = lazy.Regexp(`(?i)CVE[-_]([0-9]{4})[-_]([0-9]{4,8})(?:[^0-9]|$)`)

func numbers(text string) (all []uint64) {
	for _, m := range cveID().FindAllStringSubmatch(text, -1) {
		year, _ := strconv.ParseUint(m[1], 10, 64) // the pattern has matched digits
		n, _ := strconv.ParseUint(m[2], 10, 64)
		all = append(all, year*yearFactor+n)
	}
	return all
}

// FindCVEs returns the IDs that a text mentions. Beyond the limit, the oldest are left out and count as not fixed.
func FindCVEs(text string) CVEs {
	all := slices.Compact(slices.Sorted(slices.Values(numbers(text))))
	var packed []byte
	var last uint64
	for _, n := range all[max(0, len(all)-maxCVEs):] {
		packed, last = binary.AppendUvarint(packed, n-last), n
	}
	return CVEs(base64.RawStdEncoding.EncodeToString(packed))
}

var errPacked = errors.New("the list of CVEs is malformed or too long")

func (c CVEs) unpack() (all []uint64, err error) {
	if len(c) > maxPacked {
		return nil, errPacked
	}
	packed, err := base64.RawStdEncoding.DecodeString(string(c))
	if err != nil {
		return nil, errPacked
	}
	for last := uint64(0); len(packed) > 0; {
		step, size := binary.Uvarint(packed)
		if size <= 0 || step == 0 || step >= 10_000*yearFactor-last || len(all) == maxCVEs {
			return nil, errPacked
		}
		last += step
		all, packed = append(all, last), packed[size:]
	}
	return all, nil
}

// Validate rejects a set that FindCVEs cannot have made. Such a set has no members.
func (c CVEs) Validate() error {
	_, err := c.unpack()
	return err
}

// Has reports whether the set has an ID.
func (c CVEs) Has(id string) bool {
	if c == "" {
		return false
	}
	all, _ := c.unpack()
	n := numbers(id)
	return len(n) == 1 && slices.Contains(all, n[0])
}

// List returns the IDs, oldest first.
func (c CVEs) List() (ids []string) {
	all, _ := c.unpack()
	for _, n := range all {
		ids = append(ids, fmt.Sprintf("CVE-%04d-%04d", n/yearFactor, n%yearFactor))
	}
	return ids
}
