package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/afloat-project/afloat/internal/base/scratchtest"
	"github.com/afloat-project/afloat/internal/cli/clitest"
)

// workers run the short commands of the scripts.
var workers *clitest.Pool

// withWorkers sets workers for the tests, once testscript has put afloat on PATH.
type withWorkers struct{ *testing.M }

func (m withWorkers) Run() (code int) {
	scratchtest.InMemory()
	program, err := exec.LookPath("afloat")
	if err == nil {
		workers, err = clitest.Open(program)
	}
	if err == nil {
		code = m.M.Run()
		err = workers.Close()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// combinedOutput is cmd.CombinedOutput, by a worker if the program is afloat.
func combinedOutput(cmd *exec.Cmd) ([]byte, error) {
	if cmd.Args[0] != "afloat" {
		return cmd.CombinedOutput()
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := workers.Run(context.Background(), cmd, cmd.Args)
	return out.Bytes(), err
}
