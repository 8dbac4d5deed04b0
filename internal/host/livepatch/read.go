package livepatch

import "github.com/afloat-project/afloat/internal/base/safefile"

// readFile reads a file of sysfs or procfs. The agent reads these files at every step.
func readFile(path string) ([]byte, error) {
	const limit = 64 << 20
	return safefile.OfKernel(path, limit)
}
