package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Settings are the host owner's, in the configuration folder.
type Settings struct {
	Name    string       `json:"name"`
	Labels  fleet.Labels `json:"labels,omitempty"`
	Ceiling fleet.Mode   `json:"ceiling"` // the most that the server may raise this host to
}

const settingsFile = "agent.json"

// loadSettings reads the owner's settings; without any, the host is as a
// joined one with no labels.
func loadSettings(dir string) (Settings, error) {
	s := Settings{Ceiling: fleet.ModeAct}
	data, err := input.Bytes(filepath.Join(dir, settingsFile), input.MaxSettings)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return s, fmt.Errorf("read settings: %w", err)
	default:
		if err := syntax.JSON(data, &s); err != nil {
			return s, fmt.Errorf("read settings: %s: %w", settingsFile, err)
		}
	}
	if s.Ceiling != fleet.ModeAct && s.Ceiling != fleet.ModeObserve {
		return s, fmt.Errorf("read settings: ceiling %q is neither %s nor %s", s.Ceiling, fleet.ModeObserve, fleet.ModeAct)
	}
	return s, nil
}

func (s Settings) store(dir string) error {
	return durable.WriteJSON(filepath.Join(dir, settingsFile), s, "  ", 0o644)
}
