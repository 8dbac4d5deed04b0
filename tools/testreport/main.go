// Testreport reads the output of "go test -json" from standard input. It prints one line per
// package, the output of failed tests, and every skipped test with its reason.
//
// It exits with status 1 if a test failed, if none passed, or, with -strict, if a skipped test is
// not on the allow-list.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	allowFile := flag.String("allow", "", "`file` that lists the tests that may be skipped; without it skips are only counted")
	strict := flag.Bool("strict", false, "fail if a skipped test is not on the allow-list")
	flag.Parse()
	if err := run(*allowFile, *strict); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(allowFile string, strict bool) error {
	var allowed allowList
	if allowFile != "" {
		text, err := os.ReadFile(allowFile)
		if err != nil {
			return err
		}
		if allowed, err = parseAllowList(allowFile, string(text)); err != nil {
			return err
		}
	}
	r, err := read(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	unexpected := 0
	if allowFile != "" {
		unexpected = r.listSkips(os.Stdout, allowed)
	}
	if err := r.summarize(os.Stdout); err != nil {
		return err
	}
	if strict && unexpected > 0 {
		return fmt.Errorf("%d skipped tests are not on the allow-list %s", unexpected, allowFile)
	}
	return nil
}
