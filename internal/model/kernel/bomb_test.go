package kernel

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/ulikunitz/xz"

	"github.com/afloat-project/afloat/internal/base/cputest"
)

// swollen packs an ELF file of zeros of that size.
func swollen(t *testing.T, size int64, open func(io.Writer) (io.WriteCloser, error)) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := open(&b)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, elf.ELFMAG); err != nil {
		t.Fatal(err)
	}
	zeros := make([]byte, 1<<20)
	for n := int64(0); n < size; n += int64(len(zeros)) {
		if _, err := w.Write(zeros); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// costs fails if reading took more than a real kernel may.
func costs(t *testing.T, what string, most uint64, read func() error) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	used := cputest.Used(t)
	if read() == nil {
		t.Errorf("%s was read", what)
	}
	took := cputest.Used(t) - used
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) >> 20; got > most || took > 10*time.Second {
		t.Errorf("%s took %d MB and %s of processor time", what, got, took)
	}
}

// Kilobytes that unpack to gigabytes are given up early, one by one and many in
// one image.
func TestPackedBombs(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for name, bomb := range map[string][]byte{
		"gzip": swollen(t, 48<<20, func(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriterLevel(w, gzip.BestSpeed) }),
		"zstd": swollen(t, 64<<20, func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w) }),
		"lz4":  swollen(t, 64<<20, func(w io.Writer) (io.WriteCloser, error) { return lz4.NewWriter(w), nil }),
		"xz":   swollen(t, 24<<20, func(w io.Writer) (io.WriteCloser, error) { return xz.WriterConfig{DictCap: 1 << 16}.NewWriter(w) }),
	} {
		t.Logf("%s: %d bytes", name, len(bomb))
		if name == "lz4" { // the kernel's lz4 has older frames
			bomb = append([]byte{0x02, 0x21, 0x4c, 0x18}, bomb...)
		}
		costs(t, name+" module", 200, func() error { _, err := Decompress(bomb); return err })
		costs(t, name+" image", 200, func() error { _, err := ExtractVmlinux(bzImage(bomb)); return err })
		if len(bomb) < 8<<20 {
			many := bytes.Repeat(bomb, 1+(8<<20)/len(bomb))
			costs(t, name+" many times", 1100, func() error { _, err := ExtractVmlinux(many); return err })
		}
	}
	var small bytes.Buffer
	w := gzip.NewWriter(&small)
	w.Write(make([]byte, 1<<20))
	w.Close()
	many := bytes.Repeat(small.Bytes(), 10_000)
	costs(t, "ten thousand streams that are no kernel", 100, func() error { _, err := ExtractVmlinux(many); return err })
}

// An ELF file is not believed what its sections unpack to.
func TestELFBombs(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	var packed bytes.Buffer
	binary.Write(&packed, binary.LittleEndian, elf.Chdr64{Type: uint32(elf.COMPRESS_ZLIB), Size: 256 << 20, Addralign: 1})
	z := zlib.NewWriter(&packed)
	z.Write(make([]byte, 256<<20))
	z.Close()
	bomb := testSection{name: ".modinfo", kind: elf.SHT_PROGBITS, flag: elf.SHF_COMPRESSED, data: packed.Bytes()}
	costs(t, "a packed section", 50, func() error { _, err := ParseModule(bytes.NewReader(testELF(elf.ET_REL, bomb))); return err })
	var many []testSection
	for i := range 50 {
		s := bomb
		s.name = fmt.Sprintf(".debug_%d", i)
		many = append(many, s)
	}
	file := testELF(elf.ET_REL, many...)
	costs(t, "many of them", 50, func() error {
		f, err := elf.NewFile(bytes.NewReader(file))
		if err != nil {
			return err
		}
		return CheckELF(f)
	})
}
