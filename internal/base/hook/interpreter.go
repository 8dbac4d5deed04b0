package hook

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// interpreter matches the first line of a script. It leaves out the directories that the agent's sandbox may hide, such as /home.
var interpreter = lazy.Regexp(`^#![ \t]*(/(?:usr|s?bin|opt)/[^ \t\n]+)`)

// maxFirstLine is how much of a script the kernel reads to find its interpreter.
const maxFirstLine = 256

// checkInterpreter returns an error for a script whose interpreter does not exist, as after an editor has written CRLF.
func checkInterpreter(path string) error {
	f, err := safefile.Open(path)
	if err != nil {
		return nil //nolint:nilerr // running it shows what is wrong
	}
	defer func() { _ = f.Close() }()
	start, _ := io.ReadAll(io.LimitReader(f, maxFirstLine)) // as above
	found := interpreter().FindSubmatch(start)
	if found == nil {
		return nil
	}
	if _, err := os.Stat(string(found[1])); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("hook %s needs the interpreter %q, which does not exist: install it, or correct the first line", path, found[1])
	}
	return nil
}
