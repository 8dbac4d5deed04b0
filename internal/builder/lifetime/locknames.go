package lifetime

import (
	"cmp"
	"slices"
	"strings"
)

// lock is a class of locks, such as the f_lock of every file, with the mode in which it is held.
type lock struct {
	name   string
	shared bool
}

// rcu is a read-side critical section, which excludes no task.
var rcu = lock{"RCU", true}

// lockCall is a call that acquires (n is 1) or releases (n is -1) a lock. For other calls, n is 0.
type lockCall struct {
	lock
	n        int
	instance string // the lock as the source spells it
	try      bool   // the call never waits
}

var (
	// lockVerbs are the words in a name that acquire or release.
	lockVerbs = map[string]int{"lock": 1, "trylock": 1, "unlock": -1, "ilock": 1, "iunlock": -1, "seqlock": 1, "sequnlock": -1, "down": 1, "up": -1}
	// lockManners are words that do not say which lock is meant. A name with no others takes the lock as an argument.
	lockManners = strings.Fields("raw spin spinlock mutex rt rwsem percpu local read write shared excl bh irq irqsave irqrestore " +
		"nested nest killable interruptible timeout io fast sched notrace try sockopt")
	// notLocking are words of calls that only initialize or inspect a lock.
	notLocking = strings.Fields("init destroy held assert is owned lockdep trace")
	// commonLocks are member names that need their struct to identify a lock.
	commonLocks = strings.Fields("lock mutex sem rwsem rwlock spinlock mtx")
	// helperLocks are the locks behind the kernel's helpers, so that open-coding one is no change.
	helperLocks = map[string]string{"task": "alloc_lock", "inode": "i_rwsem", "mmap": "mmap_lock", "rtnl": "rtnl_mutex", "sock": "sk_lock",
		"xa": "xa_lock", "xas": "xa_lock", "folio": "page lock", "device": "device.mutex", "unix_state": "unix_sock.lock"}
)

// lockNamer gives a lock the same name in every function and in both versions.
type lockNamer struct {
	types    map[string]string // the struct that a member or variable of each name points to; "" if there are several
	unlocked map[string]bool   // the subjects of helpers that unlock, such as "inode"
}

func newLockNamer(versions []*version) *lockNamer {
	n := &lockNamer{types: map[string]string{}, unlocked: map[string]bool{}}
	add := func(name, kind string) {
		if earlier, seen := n.types[name]; seen && earlier != kind {
			kind = ""
		}
		n.types[name] = kind
	}
	for _, v := range versions {
		for _, f := range v.source.functions {
			for name, kind := range f.pointers() {
				add(name, kind)
			}
			for i, w := range f.body {
				if strings.Contains(w, "unlock") {
					subject, _ := lockSubject(w)
					n.unlocked[subject] = true
				}
				if w != "=" || i == 0 || f.pointers()[f.body[i-1]] == "" {
					continue
				}
				if value := f.expression(i + 1); isMember(value, len(value)-1) {
					add(value[len(value)-1], f.pointers()[f.body[i-1]])
				}
			}
		}
	}
	return n
}

// lockSubject splits a name such as inode_lock_shared into its subject, "inode", and its direction.
func lockSubject(name string) (subject string, n int) {
	if strings.HasSuffix(name, "release_sock") && !strings.HasPrefix(name, "__") {
		return "sock", -1
	}
	name = strings.ToLower(name)
	semaphore := !strings.Contains(name, "lock")
	if semaphore && !strings.Contains(name, "down") && !strings.Contains(name, "up") {
		return "", 0
	}
	var rest []string
	for w := range strings.SplitSeq(name, "_") {
		switch {
		case slices.Contains(notLocking, w):
			return "", 0
		case lockVerbs[w] != 0:
			n = lockVerbs[w]
		case w != "" && !slices.Contains(lockManners, w):
			rest = append(rest, w)
		}
	}
	if semaphore && len(rest) > 0 { // wake_up()
		return "", 0
	}
	return strings.Join(rest, "_"), n
}

// call recognizes a lock operation by its name.
func (n *lockNamer) call(v *version, f *function, c call) lockCall {
	subject, direction := lockSubject(c.name)
	if direction == 0 || isMember(f.body, c.at) {
		return lockCall{}
	}
	out := lockCall{lock: lock{shared: hasWord(c.name, "read", "shared")}, n: direction, try: hasWord(c.name, "try", "trylock")}
	if len(c.args) > 0 {
		out.instance = spelled(c.args[0])
	}
	switch {
	case subject == "rcu":
		out.lock = rcu
	case len(c.args) > 0 && (subject == "" || subject == "srcu"):
		out.name = n.name(v, f, c.args[0])
	case len(c.args) > 1 && strings.HasSuffix(subject, "dec_and"):
		out.name = n.name(v, f, c.args[1])
	case subject == "sock" && strings.HasPrefix(c.name, "bh_"):
		out.name = "slock"
	case helperLocks[subject] != "":
		out.name = helperLocks[subject]
	case subject != "" && n.unlocked[subject]:
		out.name = subject + ".lock" // as in uart_port_lock(), which takes the member "lock" of struct uart_port
	}
	if out.name == "" {
		return lockCall{}
	}
	return out
}

// name returns the class of the lock that an expression points to, or "".
func (n *lockNamer) name(v *version, f *function, words []string) string {
	if words = bare(words); len(words) == 1 { // a local pointer or a macro
		variable := words[0]
		if text := v.macro(variable); text != "" {
			words = bare(strings.Fields(text))
		}
		for _, a := range f.assigned() {
			if a.to == variable && len(a.value) > 1 {
				words = bare(a.value)
			}
		}
	}
	if len(words) > 0 && words[0] == "&" {
		words = bare(words[1:])
	}
	if i := operator(words, "+"); i > 0 { // an element of an array
		words = words[:i]
	}
	last := nameBefore(words, len(words)-1)
	switch {
	case last < 0:
		return ""
	case words[len(words)-1] == ")":
		if v.changed[words[last]] {
			return "the changed " + words[last] + "()"
		}
		return words[last] + "()"
	case !isMember(words, last) || !slices.Contains(commonLocks, words[last]):
		return words[last]
	}
	at := nameBefore(words, last-2)
	if at < 0 {
		return words[last]
	}
	owner := cmp.Or(n.types[words[at]], words[at])
	if !isMember(words, at) {
		owner = cmp.Or(f.pointers()[words[at]], owner)
	}
	return strings.TrimPrefix(owner, "struct ") + "." + words[last]
}

// nameBefore returns the index of the name in "x", "(x)", "x[i]" or "x(a)" that ends at an index, or -1.
func nameBefore(words []string, at int) int {
	for at >= 0 && (words[at] == "]" || words[at] == ")") {
		open := opening(words, at)
		if words[at] == ")" && (open < 1 || !isName(words[open-1])) {
			at--
		} else {
			at = open - 1
		}
	}
	if at < 0 || !isName(words[at]) {
		return -1
	}
	return at
}

// expandMacro returns the calls in the text of a function-like macro, as if they stood at its use.
// For any other call it returns the call itself.
func (v *version) expandMacro(c call) []call {
	words := strings.Fields(v.macro(c.name))
	if len(words) == 0 || words[0] != "(" || closing(words, 0) == len(words) {
		return []call{c}
	}
	end := closing(words, 0)
	params := arguments(words[1:end])
	var expanded function
	for _, w := range words[end+1:] {
		i := slices.IndexFunc(params, func(p []string) bool { return len(p) == 1 && p[0] == w })
		if i >= 0 && i < len(c.args) {
			expanded.body = append(expanded.body, c.args[i]...)
		} else {
			expanded.body = append(expanded.body, w)
		}
	}
	calls := expanded.calls()
	for i := range calls {
		calls[i].at, calls[i].end = c.at, c.end
	}
	return calls
}

// scopedLock rewrites guard(mutex)(&m) and scoped_guard(mutex, &m) as a plain call, and returns where the scope ends.
func (f *function) scopedLock(c call) (acquire call, end int, ok bool) {
	if c.name != "guard" && c.name != "scoped_guard" || len(c.args) == 0 || c.end+2 >= len(f.body) {
		return call{}, 0, false
	}
	acquire = call{spelled(c.args[0]) + "_lock", c.at, c.end, c.args[1:]}
	if c.name == "scoped_guard" {
		return acquire, f.statementEnd(c.end + 1), true
	}
	if f.body[c.end+1] == "(" {
		acquire.args = arguments(f.body[c.end+2 : closing(f.body, c.end+1)])
	}
	for end = c.end; end < len(f.body) && f.body[end] != "}"; end++ {
		if f.body[end] == "{" {
			end = closing(f.body, end)
		}
	}
	return acquire, min(end, len(f.body)), true
}
