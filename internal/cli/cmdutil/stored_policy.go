package cmdutil

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
)

// ReadPolicyOrStored reads a policy file, or else the stored policy of that name, and reports whether it was the latter.
func ReadPolicyOrStored(ctx context.Context, socket, name string) (text []byte, stored bool, _ error) {
	text, unread := ReadPolicy(name)
	info, err := os.Stat(name)
	isFile := err == nil && !info.IsDir()
	if unread == nil || isFile || name == "-" || strings.ContainsRune(name, '/') {
		return text, false, unread
	}
	all, err := Dial(socket).Policies(ctx)
	var names []string
	for _, p := range all {
		if p.Name == name {
			return []byte(p.Policy), true, nil
		}
		names = append(names, p.Name)
	}
	switch {
	case strings.ContainsRune(name, '.'): // it was meant as a file
		return nil, false, unread
	case err != nil:
		return nil, false, fmt.Errorf("%w; look for a stored policy of that name: %w", unread, err)
	}
	hint := cmp.Or(nearest.DidYouMean(name, names), `run "afloat policy list"`)
	return nil, false, WithHint(fmt.Errorf("%w, and no stored policy has that name", unread), "%s", hint)
}
