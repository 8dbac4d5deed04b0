package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// source identifies what a result holds for.
type source struct {
	commit  string
	changes string // "+" and a digest of the uncommitted changes, or empty
}

func (s source) String() string { return s.commit + s.changes }

func readSource() (source, error) {
	cmd := exec.Command("bash", "-eo", "pipefail", "-c",
		"git rev-parse --short=12 HEAD; git diff --no-ext-diff HEAD; git ls-files -z --others --exclude-standard | xargs -0r sha256sum --")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return source{}, fmt.Errorf("read the state of the git checkout: %w", err)
	}
	commit, changes, _ := strings.Cut(string(out), "\n")
	if changes != "" {
		changes = fmt.Sprintf("+%.6x", sha256.Sum256([]byte(changes)))
	}
	return source{commit, changes}, nil
}

// digest returns one checksum for the contents of all files, or "" if there are none.
func digest(files []string) (string, error) {
	if len(files) == 0 {
		return "", nil
	}
	sum := sha256.New()
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		sum.Write(data)
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}
