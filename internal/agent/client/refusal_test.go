package client

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
)

func TestContactNamesTheServersRefusal(t *testing.T) {
	c := contactLog{changed: make(chan struct{}, 1)}
	violation := errors.New("nats: Authorization Violation")
	c.proved(&serverError{errors.New(`host h1 is not enrolled (an administrator can run "afloat host admit h1")`), reason.HostUnknown})
	c.failed(violation)
	if got := c.get().Error; !strings.Contains(got, "afloat host admit h1") {
		t.Errorf("while the host awaits admission, the error is %q", got)
	}
	c.ordered(time.Now())
	c.failed(violation)
	if got := c.get().Error; got != violation.Error() {
		t.Errorf("after its admission, the error is %q", got)
	}
}
