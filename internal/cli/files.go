package cli

import (
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// readPolicy returns the text of a policy file. It checks the YAML here because the JSON request
// to a server would replace invalid UTF-8 without an error.
func readPolicy(path string) ([]byte, error) {
	text, err := input.Text(path, policy.MaxNew)
	if _, ok := errors.AsType[*input.TooLargeError](err); ok {
		return nil, withHint(fmt.Errorf("read policy: %w", err), "give a policy, a YAML file of a few lines")
	}
	if err != nil {
		return nil, fmt.Errorf("read policy: %w", err)
	}
	if _, err := syntax.YAML(text); err != nil {
		return nil, fmt.Errorf("%s: policy: %w", path, err)
	}
	return text, nil
}
