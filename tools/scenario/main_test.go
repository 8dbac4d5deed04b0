package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/afloat-project/afloat/internal/cli"
	"github.com/afloat-project/afloat/internal/cli/clitest"
)

// TestMain puts the test binary on PATH as afloat, which saves building the real one.
// It also stands in for curl, so that the tests need only Go.
func TestMain(m *testing.M) {
	clitest.ServeIfWorker(cli.Main)
	var err error
	switch filepath.Base(os.Args[0]) {
	case "afloat":
		os.Exit(cli.Main())
	case "curl":
		err = printURL(os.Args[len(os.Args)-1])
	default:
		err = runWithCLI(m)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// printURL does what "curl -sk URL" does.
func printURL(url string) error {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	resp, err := client.Get(url)
	if err != nil {
		return err
	}
	_, err = io.Copy(os.Stdout, resp.Body)
	return errors.Join(err, resp.Body.Close())
}

func runWithCLI(m *testing.M) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "afloat-cli-")
	if err != nil {
		return err
	}
	for _, name := range []string{"afloat", "curl"} {
		if err := os.Symlink(self, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	workers, err := clitest.Open(filepath.Join(dir, "afloat"))
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	err = errors.Join(os.Setenv("PATH", workers.Dir+":"+dir+":"+os.Getenv("PATH")), os.Setenv(clitest.EnvSocket, workers.Socket()))
	if err == nil {
		runProgram = runWith(workers)
		// Each test's server leaves little behind. Without a floor, the heap shrinks and grows all the time.
		floor := make([]byte, 64<<20)
		m.Run()
		runtime.KeepAlive(floor)
	}
	return errors.Join(err, workers.Close(), os.RemoveAll(dir))
}
