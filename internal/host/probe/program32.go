package probe

import "encoding/binary"

// program32 is a program for 32-bit x86 that makes some system calls by that ABI. It ends
// with the number of the first call that fails, or 0.
func program32() []byte {
	const base, headers = 0x08048000, 52 + 2*32
	stack := func(register byte) []byte { return []byte{0x89, 0xe0 | register} } // mov register, esp
	number := func(register byte, value uint32) []byte {                         // mov register, value
		return binary.LittleEndian.AppendUint32([]byte{0xb8 | register}, value)
	}
	const eax, ecx, edx, ebx = 0, 1, 2, 3
	// What calls point to comes first: the path "/", and the arguments of socket(AF_UNIX, SOCK_STREAM, 0).
	file := make([]byte, headers)
	file = append(file, '/', 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0)
	const root, socket, start = base + headers, base + headers + 4, headers + 16
	file = append(file, 0x81, 0xec, 0, 0x10, 0, 0) // sub esp, 4096
	for _, call := range []struct {
		number uint32
		args   [][]byte
	}{
		{162, [][]byte{stack(ebx), number(ecx, 0)}},                  // nanosleep of nothing
		{122, [][]byte{stack(ebx)}},                                  // uname
		{265, [][]byte{number(ebx, 1), stack(ecx)}},                  // clock_gettime
		{78, [][]byte{stack(ebx), number(ecx, 0)}},                   // gettimeofday
		{195, [][]byte{number(ebx, root), stack(ecx)}},               // stat64
		{5, [][]byte{number(ebx, root), number(ecx, 0)}},             // open
		{220, [][]byte{{0x89, 0xc3}, stack(ecx), number(edx, 2048)}}, // getdents64 of what it has opened
		{102, [][]byte{number(ebx, 1), number(ecx, socket)}},         // socketcall
	} {
		for _, arg := range call.args {
			file = append(file, arg...)
		}
		file = append(file, number(eax, call.number)...)
		file = append(file, 0xcd, 0x80, 0x3d, 0x01, 0xf0, 0xff, 0xff, 0x72, 12) // int 0x80; cmp eax, -4095; jb over the end
		file = append(file, exit(number(ebx, call.number))...)
	}
	file = append(file, exit(number(ebx, 0))...)

	le := binary.LittleEndian
	copy(file, "\x7fELF\x01\x01\x01")
	for at, v := range map[int]uint16{16: 2, 18: 3, 40: 52, 42: 32, 44: 2} { // executable, 386, and sizes of the headers
		le.PutUint16(file[at:], v)
	}
	size := uint32(len(file))
	for at, v := range map[int]uint32{20: 1, 24: base + start, 28: 52, 52: 1, 60: base, 64: base, 68: size, 72: size, 76: 5, 80: 0x1000,
		84: 0x6474e551, 108: 6, 112: 16} { // the second header says that nothing on the stack is executed
		le.PutUint32(file[at:], v)
	}
	return file
}

// exit ends the program with a code that is in ebx.
func exit(code []byte) []byte {
	return append(code, 0xb8, 1, 0, 0, 0, 0xcd, 0x80)
}
