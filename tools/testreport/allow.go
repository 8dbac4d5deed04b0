package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// allowRule permits a skip if both the test and its reason match. The reason counts so that a
// listed test cannot be skipped for a new cause unnoticed.
type allowRule struct{ test, reason *regexp.Regexp }

type allowList []allowRule

// parseAllowList reads lines of the form "TEST: REASON". Both are regular expressions. TEST must
// match all of "package.TestName", and REASON a part of the message.
func parseAllowList(file, text string) (allowList, error) {
	var list allowList
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		test, reason, ok := strings.Cut(line, ": ")
		if !ok {
			return nil, fmt.Errorf(`%s:%d: want "TEST: REASON"`, file, i+1)
		}
		var rule allowRule
		var err error
		if rule.test, err = regexp.Compile("^(?:" + test + ")$"); err == nil {
			rule.reason, err = regexp.Compile(strings.TrimSpace(reason))
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
		}
		list = append(list, rule)
	}
	return list, nil
}

func (l allowList) allows(test, reason string) bool {
	return slices.ContainsFunc(l, func(r allowRule) bool { return r.test.MatchString(test) && r.reason.MatchString(reason) })
}
