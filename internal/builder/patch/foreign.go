package patch

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// webPage begins one.
var webPage = lazy.Regexp(`(?i)^\s*<(!doctype|html|\?xml)`)

// quotedDiff is what answers to a mail have of it.
var quotedDiff = lazy.Regexp(`(?m)^> ?(diff --git |--- \S|@@ -\d)`)

// foreign refuses files that are no text, or not only the text of a diff.
func foreign(text []byte) error {
	for _, begin := range []string{"\x1f\x8b", "BZh", "\xfd7zXZ\x00", "\x28\xb5\x2f\xfd", "PK\x03\x04"} {
		if bytes.HasPrefix(text, []byte(begin)) {
			return errors.New("the file is compressed; decompress it first")
		}
	}
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return errors.New("the file is encoded in UTF-16; convert it with \"iconv -f UTF-16 -t UTF-8\"")
	}
	if webPage().Match(text) {
		return errors.New("the file is a web page; download the raw diff instead")
	}
	return nil
}

// noDiff says why there is nothing to apply in a text.
func noDiff(text []byte) error {
	if quotedDiff().Match(text) {
		return errors.New(`the diff is quoted with ">" in a reply; save the original mail instead`)
	}
	if isSeries(text) {
		return errors.New("the file is a quilt series; pass the patches that it lists on the command line, in the same order")
	}
	for line := range strings.Lines(string(text)) {
		if err := damagedHeader(line); err != nil {
			return err
		}
	}
	return errors.New("no unified diff found")
}

// diffWithin refuses a change of a source package, which has the fix of the kernel as a file
// of its own: its lines change nothing by themselves.
func diffWithin(name string, changes []change) error {
	for _, c := range changes {
		if ext := path.Ext(c.path); ext != ".patch" && ext != ".diff" || strings.HasPrefix(c.path, "Documentation/") || strings.HasPrefix(c.path, "tools/") {
			continue
		}
		if c.kind == create {
			return fmt.Errorf("the diff adds %s, which is itself a patch; extract it with \"git apply --include='*/%s' %s\" outside any repository, and pass that file",
				c.path, path.Base(c.path), path.Base(name))
		}
		return fmt.Errorf("the diff changes %s, which is itself a patch; apply its old and new versions to two kernel trees, and pass the output of \"diff -ruN\"", c.path)
	}
	return nil
}
