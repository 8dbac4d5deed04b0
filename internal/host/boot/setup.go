package boot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// settings are for /etc/default/grub.d, which grub-mkconfig reads after /etc/default/grub.
const settings = `# Written by "afloat-agent install --reboots": lets the host try a new kernel once and fall back.
# Boot the saved entry by default, not the newest installed kernel.
GRUB_DEFAULT=saved
# After a panic, reboot into the default kernel instead of hanging.
case " $GRUB_CMDLINE_LINUX $GRUB_CMDLINE_LINUX_DEFAULT " in
*" panic="*) ;;
*) GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX panic=30" ;;
esac
`

// SetUp lets the host's GRUB boot a kernel once and another by default. It changes nothing
// where that is so.
func (g GRUB) SetUp(ctx context.Context) error {
	dir, err := g.dir()
	if err != nil {
		return err
	}
	env := filepath.Join(dir, "grubenv")
	if _, err := os.Stat(env); errors.Is(err, fs.ErrNotExist) {
		if _, err := g.Run(ctx, g.editenv(dir), env, "create"); err != nil {
			return fmt.Errorf("set up GRUB: %w", err)
		}
	}
	if m, err := g.menu(); err == nil && m.files || g.editenv(dir) == "grub2-editenv" {
		return g.setUpRHEL(ctx, dir)
	}
	path := filepath.Join(g.Root, "etc/default/grub.d/afloat.cfg")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("set up GRUB: %w", err)
	}
	if err := safefile.WriteFile(path, []byte(settings), 0o644); err != nil {
		return fmt.Errorf("set up GRUB: %w", err)
	}
	if _, err := g.Run(ctx, "update-grub"); err != nil {
		return fmt.Errorf("set up GRUB: %w", err)
	}
	return g.Able()
}
