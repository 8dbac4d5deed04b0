package hook

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestScriptsThatCannotStartAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"#!/usr/bin/python9\n":     `"/usr/bin/python9"`,
		"#!/bin/sh\r\necho\r\n":    `"/bin/sh\r"`,
		"#! /bin/sh -e\n":          "",
		"#!/bin/sh":                "",
		"#!/home/app/bin/python\n": "", // the agent's sandbox may hide it
		"\x7fELF":                  "",
		"":                         "",
	} {
		path := filepath.Join(t.TempDir(), "hook")
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		err := Check(path)
		if refused := err != nil; refused != (want != "") || refused && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
