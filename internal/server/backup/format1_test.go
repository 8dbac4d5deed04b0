package backup

import (
	"archive/tar"
	"bytes"
	"crypto/ecdh"
	"encoding/binary"
	"slices"
	"testing"
)

// writeFormat1 returns a backup as releases up to 5654a0f wrote it. test/compat has a real one.
func writeFormat1(t *testing.T, key *ecdh.PrivateKey, files map[string][]byte) []byte {
	t.Helper()
	var plain bytes.Buffer
	out := tar.NewWriter(&plain)
	must(t, out.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "jetstream/a", Mode: 0o700}))
	for name, data := range files {
		must(t, out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))}))
		_, err := out.Write(data)
		must(t, err)
	}
	must(t, out.Close())
	ephemeral := newX25519(t).PublicKey()
	seal, err := backupCipher(key, ephemeral)
	must(t, err)
	file := append([]byte(backupMagic), ephemeral.Bytes()...)
	for n, chunk := range append(slices.Collect(slices.Chunk(plain.Bytes(), chunkSize)), nil) {
		size := uint32(len(chunk) + tagSize)
		if chunk == nil {
			size |= lastChunk
		}
		head := binary.BigEndian.AppendUint32(nil, size)
		file = seal.Seal(append(file, head...), nonceOf(uint64(n), seal), chunk, head)
	}
	return file
}
