package patch

import (
	"strings"
	"testing"
)

func TestMails(t *testing.T) {
	const from = "From 0123456789012345678901234567890123456789 Mon Sep 17 00:00:00 2001\nFrom: A <a@b.c>\nDate: Fri, 1 Jan 2027 00:00:00 +0000\nSubject: "
	cover := from + "[PATCH 0/2] two fixes\n\nBoth are needed.\n-- \n2.39\n\n"
	one := from + "[PATCH 1/2] net: first\n\nWhy.\n---\n a | 2 +-\n\ndiff --git a/a b/a\n--- a/a\n+++ b/a\n@@ -1 +1 @@\n-x\n+y\n-- \n2.39\n\n"
	two := strings.Replace(strings.Replace(one, "[PATCH 1/2] net: first", "[PATCH net v2 2/2] net: second", 1), "/a", "/b", -1)
	for name, tt := range map[string]struct{ text, subjects string }{
		"one diff":     {one[strings.Index(one, "diff"):], ""},
		"one mail":     {one, "net: first"},
		"quilt header": {"From: A <a@b.c>\nSubject: net: a title that\n goes on\nOrigin: vendor\n\n" + one[strings.Index(one, "diff"):], "net: a title that goes on"},
		"cover letter": {cover + one + two, "net: first; net: second"},
		"mailbox":      {one + two, "net: first; net: second"},
		"empty":        {"", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var subjects []string
			var whole strings.Builder
			for _, m := range Mails([]byte(tt.text)) {
				whole.WriteString(string(m.Text))
				if m.Subject != "" {
					subjects = append(subjects, m.Subject)
				}
			}
			if got := strings.Join(subjects, "; "); got != tt.subjects {
				t.Errorf("subjects %q, want %q", got, tt.subjects)
			}
			if whole.String() != tt.text {
				t.Errorf("the mails are not all of the text:\n%s", whole.String())
			}
		})
	}
}
