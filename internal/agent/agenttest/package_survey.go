package agenttest

import (
	"context"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// surveyingManager also reports the installed packages. Each is its own source.
type surveyingManager struct{ fakeManager }

// manager returns m, as a surveyingManager if the host has a file named surveys.
func (m fakeManager) manager() pkgmgr.Manager {
	if m.has("surveys") {
		return surveyingManager{m}
	}
	return m
}

func (m surveyingManager) Survey(context.Context, pkgmgr.Release, *packages.List) (s pkgmgr.Survey, _ error) {
	for name, fields := range m.read(statusFile) {
		s.Packages = append(s.Packages, pkgmgr.Present{Name: name, Release: packages.ReleaseOf(name, fields[0])})
	}
	return s, nil
}

func (surveyingManager) FromSecurity(context.Context, []string) ([]string, error) { return nil, nil }
