package api

// MaxQuery bounds the headers of a request on the local socket, in bytes. That is enough for a
// selector that names two thousand hosts.
const MaxQuery = 64 << 10
