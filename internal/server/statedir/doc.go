// Package statedir opens and locks a server's state directory, and manages the embedded store in it.
package statedir
