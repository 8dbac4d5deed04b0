// Package backup writes and restores encrypted copies of a server's state directory.
//
// A backup of format 2 is a tar archive in an age file (https://age-encryption.org/v1), so the
// programs age and tar can open it. Backups of format 1 are only read.
package backup
