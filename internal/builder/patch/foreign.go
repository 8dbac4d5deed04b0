package patch

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// webPage begins one.
var webPage = regexp.MustCompile(`(?i)^\s*<(!doctype|html|\?xml)`)

// quotedDiff is what answers to a mail have of it.
var quotedDiff = regexp.MustCompile(`(?m)^> ?(diff --git |--- \S|@@ -\d)`)

// foreign refuses files that are no text, or not only the text of a diff.
func foreign(text []byte) error {
	for _, begin := range []string{"\x1f\x8b", "BZh", "\xfd7zXZ\x00", "\x28\xb5\x2f\xfd", "PK\x03\x04"} {
		if bytes.HasPrefix(text, []byte(begin)) {
			return errors.New("it is packed: unpack it first")
		}
	}
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return errors.New("its text is in UTF-16, as some shells write files: `iconv -f UTF-16 -t UTF-8` makes a diff of it")
	}
	if webPage.Match(text) {
		return errors.New("it is a web page: save the plain diff that the page links to")
	}
	return nil
}

// noDiff says why there is nothing to apply in a text.
func noDiff(text []byte) error {
	if quotedDiff.Match(text) {
		return errors.New(`its diff is quoted, with ">" before each line: save the mail that it answers`)
	}
	if isSeries(text) {
		return errors.New("it is a quilt series, which only lists patches: name those files on the command line, in the same order")
	}
	for line := range strings.Lines(string(text)) {
		if err := damagedHeader(line); err != nil {
			return err
		}
	}
	return errors.New("no unified diff in it")
}

// diffWithin refuses a change of a source package, which has the fix of the kernel as a file
// of its own: its lines change nothing by themselves.
func diffWithin(name string, changes []change) error {
	for _, c := range changes {
		if ext := path.Ext(c.path); ext != ".patch" && ext != ".diff" || strings.HasPrefix(c.path, "Documentation/") || strings.HasPrefix(c.path, "tools/") {
			continue
		}
		if c.kind == create {
			return fmt.Errorf("%s in it is a diff itself, as source packages carry fixes: give afloat that one; `git apply --include='*/%s' %s`, run outside of any repository, writes it",
				c.path, path.Base(c.path), path.Base(name))
		}
		return fmt.Errorf("%s in it is a diff itself, and this one changes it: give afloat what `diff -ruN` says of the kernel's source with the old and with the new one applied", c.path)
	}
	return nil
}
