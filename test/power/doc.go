// Package power cuts the power of a server, again and again, and looks whether the
// server still has all that it had acknowledged. It holds tests only.
//
// The state directory is on an ext4 on a loop device, as on any disk. The device's
// file is the test's own (FUSE), which notes each write and each flush, as
// dm-log-writes does in kernels that have it. So the power can be cut afterwards at
// any place of that log: what was flushed is there, and of what came later chance
// has kept a part. Every cut is one more server that starts from such a disk.
package power
