package doctor

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/api"
)

// Memory is what this process has of it, and what is left. Root is "/".
func Memory(root string) (m api.Memory, err error) {
	machine, err := fields(filepath.Join(root, "proc/meminfo"))
	if err != nil {
		return m, fmt.Errorf("read memory: %w", err)
	}
	own, err := fields(filepath.Join(root, "proc/self/status"))
	if err != nil {
		return m, fmt.Errorf("read memory: %w", err)
	}
	m = api.Memory{Used: own["VmRSS"], Left: machine["MemAvailable"], All: machine["MemTotal"]}
	if most, used, ok := limit(root); ok && most < m.All {
		m.All, m.Left = most, min(m.Left, most-min(most, used))
	}
	return m, nil
}

// fields reads lines such as "MemTotal: 16 kB" and "inactive_file 16384", in bytes.
func fields(path string) (map[string]uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	out := map[string]uint64{}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		if len(words) < 2 {
			continue
		}
		n, err := strconv.ParseUint(words[1], 10, 64)
		if err != nil {
			continue // a name, or several numbers
		}
		if len(words) > 2 && words[2] == "kB" {
			n <<= 10
		}
		out[strings.TrimSuffix(words[0], ":")] = n
	}
	return out, lines.Err()
}

// limit is that of the process's control group (cgroup v2), and what counts against
// it: not what the kernel keeps of files, which it can drop.
func limit(root string) (most, used uint64, ok bool) {
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return 0, 0, false
	}
	_, path, _ := strings.Cut(string(groups), "0::")
	path, _, _ = strings.Cut(path, "\n")
	dir := filepath.Join(root, "sys/fs/cgroup", path)
	most, err = number(filepath.Join(dir, "memory.max"))
	if err != nil {
		return 0, 0, false // "max", or none
	}
	used, err1 := number(filepath.Join(dir, "memory.current"))
	stat, err2 := fields(filepath.Join(dir, "memory.stat"))
	return most, used - min(used, stat["inactive_file"]+stat["active_file"]), errors.Join(err1, err2) == nil
}

func number(path string) (uint64, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
}
