package lifetime

import (
	"regexp"
	"strings"
	"testing"
)

var shorthand = regexp.MustCompile(`([+-])([ABXY])\b`)

// driver returns a source with two operations and a helper, whose bodies are separated by "||".
// +A and -A lock and unlock the member A_lock.
func driver(bodies string) string {
	bodies = shorthand.ReplaceAllStringFunc(bodies, func(s string) string {
		return map[byte]string{'+': "spin_lock", '-': "spin_unlock"}[s[0]] + "(&d->" + s[1:] + "_lock);"
	})
	var text strings.Builder
	text.WriteString("static int total;\nstatic const struct ops ops = { .a = first, .b = second };\n")
	for i, body := range strings.Split(bodies, "||") {
		text.WriteString("static int " + []string{"first", "second", "helper", "other"}[i] + "(struct dev *d, struct dev *e, struct port *p)\n{\n\t" + body + "\n}\n")
	}
	return text.String()
}

type protocolCase struct{ name, before, after, want string }

func checkProtocols(t *testing.T, cases []protocolCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			got := ""
			for _, d := range Doubts(Read([]File{{"fs/a.c", driver(tt.before), driver(tt.after)}})) {
				got += d.Function + ": " + d.Why + "\n"
			}
			if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("warnings %q, want %q", got, tt.want)
			}
		})
	}
}

func TestLockOrder(t *testing.T) {
	const nested, swapped = "+A +B d->n++; -B -A", "now takes B_lock before A_lock"
	checkProtocols(t, []protocolCase{
		{"swapped", nested, "+B +A d->n++; -A -B", "first: the function " + swapped},
		{"after an early exit", "+A if (d->dead) { -A return 0; } +B -B -A", "+B if (d->dead) { -B return 0; } +A -A -B", swapped},
		{"in a callee", "+A helper(d); -A || || +B d->n++; -B", "+B helper(d); -B || || +A d->n++; -A", swapped},
		{"call moves under a lock", "+A +B -B -A || +B -B helper(d); || +A -A", "+A -A +B -B || +B helper(d); -B || +A -A", "second: the function " + swapped + ", and the old first"},
		{"wrappers", "helper(d); +B -B other(d); || || +A || -A", "+B helper(d); other(d); -B || || +A || -A", swapped},
		{"kernel helpers", "rtnl_lock(); lock_sock(sk); release_sock(sk); rtnl_unlock();", "lock_sock(sk); rtnl_lock(); rtnl_unlock(); release_sock(sk);", "sk_lock before rtnl_mutex"},
		{"members of one name", "mutex_lock(&d->lock); down_write(&p->lock);", "down_write(&p->lock); mutex_lock(&d->lock);", "port.lock before dev.lock"},
		{"two of one class", "inode_lock(d); inode_lock_nested(e, 1);", "inode_lock(e); inode_lock_nested(d, 1);", "takes e before d"},
		{"guards", nested, "guard(spinlock)(&d->B_lock); scoped_guard(spinlock, &d->A_lock) { d->n++; }", swapped},
		{"interruptible", nested, "if (mutex_lock_interruptible(&d->B_lock)) return -EINTR; +A d->n++; -A -B", swapped},
		{"one of two places", "+A +B -B -A +B +A -A -B", "+B +A -A -B +B +A -A -B", swapped},
		{"two of one class by a wrapper", "helper(d); helper(e); || || +A", "helper(e); helper(d); || || +A", "takes e before d"},
		{"entry is no try", "entry_lock(d); +A -A entry_unlock(d);", "+A entry_lock(d); entry_unlock(d); -A", "A_lock before entry.lock"},
		{"trylock", nested, "+B if (spin_trylock(&d->A_lock)) { d->n++; -A } -B", ""},
		{"not nested", "+A d->n++; -A +B d->m++; -B", "+B d->m++; -B +A d->n++; -A", ""},
		{"unlocks swapped", nested, "+A +B d->n++; -A -B", ""},
		{"RCU has no order", "rcu_read_lock(); +A -A rcu_read_unlock();", "+A rcu_read_lock(); rcu_read_unlock(); -A", ""},
	})
}

func TestReplacedLock(t *testing.T) {
	const locked, replaced = "+A d->n = 1; -A || +A use(d->n); -A", "guards n with B_lock instead of A_lock"
	swap := func(name, before, want string) protocolCase {
		return protocolCase{name, before, strings.ReplaceAll(before, "A", "B"), want}
	}
	checkProtocols(t, []protocolCase{
		swap("reader and writer", locked, "second: the function now "+replaced),
		swap("one function", "+A d->n++; -A", replaced),
		swap("beside an unlocked test", "if (d->n) return 0; +A d->n++; -A", replaced),
		swap("data in a callee", "+A helper(d); -A || || d->n++;", replaced),
		swap("data in another file", "+A enqueue(d); -A", "guards enqueue()"),
		swap("variable", "+A total++; -A", "guards total"),
		swap("in wrappers", "helper(d); d->n++; other(d); || || +A || -A", "first: the function now "+replaced),
		swap("in a macro", "\n#define enter(x) spin_lock(&(x)->A_lock)\n#define leave(x) spin_unlock(&(x)->A_lock)\nenter(d); d->n++; leave(d);", replaced),
		swap("in an accessor", "spin_lock(helper(d)); d->n++; spin_unlock(helper(d)); || || return &d->A_lock;", "with the changed helper()"),
		swap("by a pointer", "spinlock_t *l = &d->A_lock; spin_lock(l); d->n++; spin_unlock(l);", replaced),
		swap("different outer locks", "+X +A d->n = 1; -A -X || +Y +A use(d->n); -A -Y", replaced),
		swap("one outer lock", "+X +A d->n = 1; -A -X || +X +A use(d->n); -A -X", replaced),
		swap("only a reader", "read_lock(&d->A_lock); use(d->n); read_unlock(&d->A_lock);", "B_lock (shared) instead of A_lock (shared)"),
		swap("held by the caller", "-A schedule(); +A d->n++;", replaced),
		{"another object's lock", "+A d->n++; -A", "spin_lock(&e->A_lock); d->n++; spin_unlock(&e->A_lock);", "&e->A_lock instead of &d->A_lock"},
		{"each keeps one of two", "+A +B d->n = 1; -B -A || +A use(d->n); -A", "+B d->n = 1; -B || +B use(d->n); -B", replaced},
		{"writer takes the reader's other lock", "+A d->n = 1; -A || +A +B use(d->n); -B -A", "+B d->n = 1; -B || +B use(d->n); -B", replaced},
		{"moves between sections", "+A d->n++; d->a++; -A +B d->b++; -B", "+A d->a++; -A +B d->n++; d->b++; -B", replaced},
		{"one drops a lock and one adds another", "+A +B d->n = 1; -B -A || +A use(d->n); -A", "+B d->n = 1; -B || +A +B use(d->n); -B -A", "the old second holds only A_lock"},
		{"added", "d->n = 1; || use(d->n);", locked, ""},
		{"second lock added", locked, "+B +A d->n = 1; -A -B || +A +X use(d->n); -X -A", ""},
		{"moves to the caller", "helper(d); || || +A d->n++; -A", "+A helper(d); -A || || d->n++;", ""},
		{"moves to the callee", "+A helper(d); -A || || d->n++;", "helper(d); || || +A d->n++; -A", ""},
		{"disables interrupts", "+A d->n++; -A", "spin_lock_irqsave(&d->A_lock, f); d->n++; spin_unlock_irqrestore(&d->A_lock, f);", ""},
		{"becomes exclusive", "down_read(&d->sem); d->n++; up_read(&d->sem);", "down_write(&d->sem); d->n++; up_write(&d->sem);", ""},
		{"open-coded", "task_lock(d); d->n++; task_unlock(d);", "spin_lock(&d->alloc_lock); d->n++; spin_unlock(&d->alloc_lock);", ""},
		{"the struct's helper", "spin_lock(&p->lock); d->n++; spin_unlock(&p->lock);", "port_lock(p); d->n++; port_unlock(p);", ""},
		{"through a new variable", "mutex_lock(&d->up->lock); d->n++; mutex_unlock(&d->up->lock);", "struct bus *b = d->up; mutex_lock(&b->lock); d->n++; mutex_unlock(&b->lock);", ""},
	})
}

func TestLocklessProtocols(t *testing.T) {
	const (
		locked, reader = "+A use(d->conf); -A", "rcu_read_lock(); use(d->conf); rcu_read_unlock();"
		frees, waits   = "|| +A d->conf = p; -A kfree(e);", "|| +A d->conf = p; -A synchronize_rcu(); kfree(e);"
	)
	checkProtocols(t, []protocolCase{
		{"lock to RCU", locked + frees, reader + waits, "with RCU instead of A_lock, and only the new second calls synchronize_rcu()"},
		{"RCU to lock", reader + waits, locked + frees, "with A_lock instead of RCU"},
		{"reference to RCU", "conf_get(p); use(d->conf); conf_put(p);" + frees, reader + waits, "between a reference and RCU"},
		{"lock to atomic", "+A e = d->next; d->next = p; -A", "e = xchg(&d->next, p);", "uses next without A_lock"},
		{"atomic to lock", "set_bit(1, &d->bits);", "+A __set_bit(1, &d->bits); -A", "no longer writes it with set_bit()"},
		{"writer already waits", locked + waits, reader + waits, ""},
		{"writer still waits", reader + waits, locked + waits, ""},
		{"RCU added", "use(d->conf);" + frees, reader + waits, ""},
	})
}

func TestShiftedSteps(t *testing.T) {
	checkProtocols(t, []protocolCase{
		{"lock", "+A || || -A", "|| +A || -A", "second: the function now takes a lock"},
		{"unlock", "-A || || +A", "|| -A || +A", "second: the function now releases a lock"},
		{"reference", "get_net(d->net); || || put_net(d->net);", "|| get_net(d->net); || put_net(d->net);", "takes a reference (net) in place of first"},
		{"into a callee", "get_net(d->net); helper(d); || put_net(d->net); ||", "helper(d); || put_net(d->net); || get_net(d->net);", ""},
		{"accessor", "get_speed(d); ||", "|| get_speed(d);", ""},
	})
}

func TestUnmaintained(t *testing.T) {
	const reads, stale = "|| return d->hint;", "no longer writes hint, which the old second reads"
	checkProtocols(t, []protocolCase{
		{"store and read removed", "d->hint = size(p);" + reads, "|| return size(p);", "first: the function " + stale},
		{"store removed", "WRITE_ONCE(d->hint, size(p));" + reads, reads, stale},
		{"only zeroed", "d->hint = 0; d->hint += size(p);" + reads, "d->hint = 0; ||", stale},
		{"only initialized", "d->hint++;" + reads + "|| d->hint = 1;", "|| || d->hint = 1;", stale},
		{"no longer reset", "d->hint = 0;" + reads + "|| d->hint = 1;", "|| || d->hint = 1;", stale},
		{"another reader remains", "d->hint++;" + reads + "|| d->hint = 1; || show(d->hint);", "|| || d->hint = 1; || show(d->hint);", stale},
		{"atomic", "atomic_set(&d->hint, n); || return atomic_read(&d->hint);", "||", stale},
		{"copied", "memcpy(d->hint, p, 4); || return d->hint[0];", "||", stale},
		{"through its address", "ktime_get_ts64(&d->hint); || return d->hint.tv_sec;", "||", stale},
		{"helper deleted", "helper(d);" + reads + "|| d->hint = size(p);", "||", stale},
		{"helper no longer called", "helper(d);" + reads + "|| d->hint = size(p);", "|| || d->hint = size(p);", stale},
		{"same name in another struct", "d->hint = 1; p->hint = 1;" + reads, "p->hint = 1; ||", stale},
		{"variable", "total = size(p); || return total;", "||", "no longer writes total"},
		{"flag", "d->flags |= D_BUSY; || return d->flags & D_BUSY; || d->flags |= D_UP;", "|| return d->flags & D_UP; || d->flags |= D_UP;", "no longer writes D_BUSY"},
		{"moves to a helper", "d->hint = size(p);" + reads, "helper(d);" + reads + "|| d->hint = size(p);", ""},
		{"moves to another file", "d->hint = size(p);" + reads, "dev_set_hint(d, p);" + reads, ""},
		{"one wrong store removed", "d->hint = 2;" + reads + "|| d->hint = 1;", reads + "|| d->hint = 1;", ""},
		{"flag helpers", "d->flags |= D_BUSY; || return d->flags & D_BUSY;", "dev_set_flag(d, D_BUSY); || return dev_test_flag(d, D_BUSY);", ""},
		{"struct renamed", "struct master *m = f(); m->hint = 1; || struct master *m = f(); return m->hint;", "struct host *m = f(); m->hint = 1; || struct host *m = f(); return m->hint;", ""},
		{"only copied", "if (p) d->hint = e->hint;", "", ""},
		{"one peek less at a queue", "peek(&d->queue); || return queue_empty(&d->queue); || push(&d->queue);", "|| || push(&d->queue);", ""},
		{"never read", "d->hint = 1;", "", ""},
		{"scratch", "d->hint = size(p); use(d->hint);", "use(size(p));", ""},
		{"on the stack", "struct dev s; s.hint = 1;" + reads, reads, ""},
	})
}

func TestRenamedOperation(t *testing.T) {
	before := driver("+A +B d->n++; -B -A")
	renamed := strings.ReplaceAll(driver("+B +A d->n++; -A -B"), "first", "fixed")
	for name, after := range map[string]string{"deleted": renamed, "kept": renamed + before[strings.Index(before, "static int first"):]} {
		if got := verdict(before, after); got != "warns fixed" {
			t.Errorf("old function %s: %q, want a warning", name, got)
		}
	}
}

func TestProtocolsAcrossFiles(t *testing.T) {
	files := Read([]File{{"fs/a.c", driver("d->hint = 1;"), driver("")}, {"fs/b.c", driver("|| return d->hint;"), driver("||")}})
	if got := Protocols(files); len(got) != 1 || got[0].File != "fs/a.c" {
		t.Errorf("warnings %v, want one for fs/a.c", got)
	}
}
