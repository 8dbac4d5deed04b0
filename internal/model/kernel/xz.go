package kernel

import (
	"bytes"

	"github.com/therootcompany/xz"
)

const (
	xzMagic = "\xfd7zXZ\x00"
	// maxXZDict bounds the memory that a stream may ask for; the kernel uses 32 MiB.
	maxXZDict = 1 << 28
)

// unpackXZ unpacks the first stream of data, with the filter for x86 code that the kernel's
// build puts before it. What follows is ignored.
func unpackXZ(data []byte, left *budget) ([]byte, error) {
	packed := bytes.NewReader(data)
	r, err := xz.NewReader(packed, maxXZDict)
	if err != nil {
		return nil, err
	}
	r.Multistream(false)
	return left.read(r, packed, false)
}
