package lifetime

import (
	"strings"
	"testing"
)

// FuzzCompare: patched sources may hold anything, and end anywhere.
func FuzzCompare(f *testing.F) {
	f.Add(ring, strings.Replace(ring, "kcalloc(nr,", "kcalloc(2 * nr,", 1))
	f.Add(opened, strings.Replace(opened, "ctx->mode = 1;", "file->private_data = ctx; refcount_set(&ctx->users, 2); ctx->n++;", 1))
	f.Add("\nint f(int a)\n{\n\tx->a = kmalloc(", "\nint f(int a)\n{\n\tx->a = (void *)kmalloc(a ? 1 : 2 << a, (")
	f.Add(begun, strings.Replace(begun, "limit = 1", "limit = 2", 1))
	f.Add(request("", ""), request("for (;;) { switch (a) { case 1: if (!(p = get_net(n))) goto x; default: break; } do { x: put_net(n); } while (b); }", "put_net(n);"))
	f.Add(link{start: plainArm, stop: plainCancel}.timer(), link{start: owningArm, stop: owningStop, fire: putSocket}.timer())
	f.Add(driver("+A guard(mutex)(&d->lock); d->n++; helper(d); -A || || return d->n;"), driver("\n#define in(x) down(&(x)->sem)\nin(d); scoped_guard(rcu) { +B xchg(&d->n, 1); -B }"))
	f.Fuzz(func(t *testing.T, before, after string) {
		files := Read([]File{{"a.c", before, after}, {"a.h", after, before}})
		Compare(files)
		Doubts(files)
	})
}
