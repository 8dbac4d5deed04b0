// Testreport reports on the output of "go test -json".
//
// Without arguments it follows a run on standard input, and prints one line per package and the
// output of failed tests. With the files of finished runs, it lists every skipped test with its
// reason, and the totals. It then exits with status 1 if a test failed, if none passed, or, with
// -strict, if a skipped test is not on the allow-list.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
)

func main() {
	var s summary
	flag.StringVar(&s.allowFile, "allow", os.DevNull, "`file` that lists the tests that may be skipped")
	flag.StringVar(&s.shortFile, "short", "", "the `file` among the arguments that ran with -short; its skips are only counted")
	flag.BoolVar(&s.strict, "strict", false, "fail if a skipped test is not on the allow-list")
	flag.Parse()
	var err error
	if flag.NArg() == 0 {
		err = newReport(os.Stdout).read(os.Stdin)
	} else {
		err = s.print(os.Stdout, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

type summary struct {
	allowFile, shortFile string
	strict               bool
}

func (s summary) print(out io.Writer, files []string) error {
	text, err := os.ReadFile(s.allowFile)
	if err != nil {
		return err
	}
	allowed, err := parseAllowList(s.allowFile, string(text))
	if err != nil {
		return err
	}
	r := newReport(io.Discard)
	for _, file := range files {
		events, err := os.Open(file)
		if err != nil {
			return err
		}
		defer events.Close()
		r.short = file == s.shortFile
		if err := r.read(events); err != nil {
			return err
		}
	}
	unexpected := r.listSkips(out, allowed)
	if err := r.summarize(out); err != nil {
		return err
	}
	if s.strict && unexpected > 0 {
		return fmt.Errorf("%d skipped tests are not on the allow-list %s", unexpected, s.allowFile)
	}
	return nil
}
