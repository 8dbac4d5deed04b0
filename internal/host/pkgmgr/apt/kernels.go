package apt

import (
	"context"
	"errors"
)

func (m manager) RemoveOldKernels(context.Context, []string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
