package lifetime

import (
	"slices"
	"strings"
	"testing"
)

// verdict is "refuses FUNCTION", "warns FUNCTION" or "".
func verdict(before, after string) string {
	if refused := functions(before, after); refused != "" {
		return "refuses " + refused
	}
	var names []string
	for _, d := range Doubts(Read([]File{{"fs/ring.c", before, after}})) {
		names = append(names, "warns "+d.Function)
	}
	return strings.Join(slices.Compact(names), " ")
}

// request is a source in which submit() starts work that ends in the callback done().
func request(submit, done string) string {
	return "\nstatic void drop(struct net *net)\n{\n\tput_net(net);\n}\n\nstatic void done(struct req *req)\n{\n\tfinish(req);\n" + done +
		"\n}\n\nstatic int submit(struct req *req, struct net *net)\n{\n\tint rc, i;\n\tbool held = false;\n\n\treq->complete = done;\n" + submit + "\n}\n"
}

// A reference that submit() still holds on any exit is released by the new callback, also for requests of the old code.
func TestEveryExit(t *testing.T) {
	for name, body := range map[string]string{
		"a variable is returned": "if (!maybe_get_net(net)) { rc = -ENODEV; goto out; } rc = start(req); if (rc == -EINPROGRESS || rc == -EBUSY) return rc; put_net(net); out: return rc;",
		"an error is returned":   "get_net(net); if (start(req)) return -EINPROGRESS; put_net(net); return 0;",
		"a call is returned":     "get_net(net); if (req->async) return start(req); put_net(net); return 0;",
		"nothing is returned":    "get_net(net); if (start(req)) return; put_net(net);",
		"the end is reached":     "get_net(net); if (!start(req)) put_net(net);",
		"goto":                   "get_net(net); if (start(req)) goto out; put_net(net); out: return rc;",
		"goto backwards":         "if (0) { queued: return rc; } get_net(net); if (start(req)) goto queued; put_net(net); return 0;",
		"else":                   "get_net(net); if (start(req)) { rc = 1; } else { put_net(net); } return rc;",
		"a case":                 "get_net(net); switch (start(req)) { case -EINPROGRESS: break; default: put_net(net); } return rc;",
		"no case":                "get_net(net); switch (start(req)) { case 0: case -EIO: put_net(net); } return rc;",
		"break":                  "for (;;) { get_net(net); if (start(req)) break; put_net(net); } return rc;",
		"continue":               "list_for_each_entry(req, &all, node) { get_net(net); if (start(req)) continue; put_net(net); } return rc;",
		"do while":               "do { get_net(net); if (start(req)) break; put_net(net); } while (0); return rc;",
		"a loop of no rounds":    "get_net(net); while (!start(req)) { put_net(net); return -EIO; } return rc;",
		"a flag is cleared":      "get_net(net); held = true; if (start(req)) held = false; if (held) put_net(net); return rc;",
		"a condition changes":    "if (rc) get_net(net); rc = start(req); if (rc) put_net(net); return rc;",
		"released by a helper":   "get_net(net); rc = start(req); if (rc > 0) return rc; drop(net); return rc;",
		"the callback is called": "get_net(net); rc = start(req); if (rc != -EINPROGRESS) done(req); return rc;",
	} {
		plain, counted := request("return start(req);", ""), request(body, "put_net(req->net);")
		if got := verdict(plain, counted); got != "refuses submit" {
			t.Errorf("%s: %q", name, got)
		}
		if got := verdict(counted, plain); got != "refuses submit" {
			t.Errorf("%s, the other way round: %q", name, got)
		}
	}
}

// If submit() releases the reference on every exit, a new release in the callback is a fix of its own.
func TestBalancedOnEveryExit(t *testing.T) {
	for name, body := range map[string]string{
		"each return":         "get_net(net); if (start(req)) { put_net(net); return rc; } put_net(net); return 0;",
		"taking fails":        "if (!maybe_get_net(net)) return -ENODEV; rc = start(req); put_net(net); return rc;",
		"taking succeeds":     "if (req->async && maybe_get_net(net)) { start(req); put_net(net); } return 0;",
		"the result is NULL":  "net = maybe_get_net(net); rcu_read_unlock(); if (unlikely(net == NULL)) return 0; start(req); put_net(net); return 0;",
		"the result is errno": "rc = get_net(net); if (rc < 0) return rc; start(req); put_net(net); return 0;",
		"goto":                "get_net(net); if (check(req)) goto out; rc = start(req); out: put_net(net); return rc;",
		"retry":               "again: get_net(net); rc = start(req); put_net(net); if (rc) goto again; return rc;",
		"fall through":        "get_net(net); switch (start(req)) { case 1: rc = 1; fallthrough; default: put_net(net); } return rc;",
		"one condition twice": "if (req->async) get_net(net); start(req); if (req->async) put_net(net); return rc;",
		"a flag":              "if (wanted(req)) { get_net(net); held = true; } start(req); if (held) put_net(net); return rc;",
		"two loops":           "for (i = 0; i < 3; i++) get_net(net); start(req); while (i--) put_net(net); return rc;",
		"an endless loop":     "get_net(net); while (1) { if (start(req)) { put_net(net); return rc; } }",
		"a helper":            "get_net(net); rc = start(req); drop(net); return rc;",
		"the end of a scope":  "struct net *own __free(put_net) = get_net(net); return start(req);",
	} {
		if got := verdict(request("return start(req);", ""), request(body, "put_net(req->net);")); got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestHandoverWithoutNewTake(t *testing.T) {
	before := request("get_net(net); rc = start(req); put_net(net); return rc;", "")
	after := request("get_net(net); rc = start(req); if (rc == -EINPROGRESS) return rc; put_net(net); return rc;", "put_net(req->net);")
	if got := verdict(before, after); got != "refuses submit" {
		t.Errorf("verdict %q", got)
	}
}

func TestTakenByNewHelper(t *testing.T) {
	const helper = "\nstatic void pin(struct net *net)\n{\n\tget_net(net);\n}\n"
	for body, want := range map[string]string{
		"pin(net); rc = start(req); if (rc) put_net(net); return rc;": "refuses pin",
		"pin(net); rc = start(req); put_net(net); return rc;":         "",
	} {
		if got := verdict(request("return start(req);", ""), helper+request(body, "put_net(req->net);")); got != want {
			t.Errorf("%s: %q, want %q", body, got, want)
		}
	}
}

// A caller that balances both ends says nothing about the callers in other files.
func TestGlobalFunctions(t *testing.T) {
	const text = "\nstatic void attach(struct c *c)\n{\n\tup1(c);\n}\n\nstatic void detach(struct c *c)\n{\n\tup2(c);\n}\n\nvoid reset(struct c *c)\n{\n\tdetach(c);\n\tattach(c);\n}\n"
	count := strings.NewReplacer("up1(c)", "c->users++", "up2(c)", "c->users--")
	for source, want := range map[string]string{text: "", strings.ReplaceAll(text, "static ", ""): "refuses attach"} {
		if got := verdict(source, count.Replace(source)); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}

func TestCallbackStartsAgain(t *testing.T) {
	const again = "if (req->more) submit(req, req->net);"
	global := strings.NewReplacer("static int submit", "int submit").Replace
	if got := verdict(global(request("return start(req);", again)), global(request("get_net(net); return start(req);", again+"put_net(req->net);"))); got != "refuses submit" {
		t.Errorf("verdict %q", got)
	}
}

// Correct patches that source rules once refused.
func TestNoSureSign(t *testing.T) {
	both := func(open, release string) string { return with(open, "end(ctx);", release) }
	stores := "struct ctx {\n\tint mode;\n};\n" + both("file->private_data = ctx;", "")
	const stub = "\n#else\nstatic int open(struct inode *inode, struct file *file)\n{\n}\n#endif\n"
	for name, tt := range map[string]struct{ before, after, want string }{
		"a local variable's type":  {both("bool have = false; have = lookup(ctx);", ""), both("struct sta *have = NULL; have = lookup(ctx);", ""), ""},
		"WRITE_ONCE":               {both("ctx->owner = inode;", "use(ctx->owner->ino);"), both("WRITE_ONCE(ctx->owner, inode);", "use(READ_ONCE(ctx->owner)->ino);"), ""},
		"a counter becomes atomic": {both("ctx->users++;", "ctx->users--;"), both("atomic_inc(&ctx->users);", "atomic_dec(&ctx->users);"), ""},
		"functions are renamed": {both("get_net(net);", "put_net(net);"),
			strings.NewReplacer(" open(", " do_open(", " release(", " do_release(").Replace(both("get_net(net);", "put_net(net);")), ""},
		"a structure is renamed": {stores, strings.ReplaceAll(stores, "struct ctx", "struct context"), ""},
		"a stub in #else":        {opened, opened + stub, ""},
		"off and on in each":     {opened, both("preempt_disable(); preempt_enable();", "preempt_disable(); preempt_enable();"), ""},
		"a switch":               {opened, both("scrambling_enable(ctx);", "scrambling_disable(ctx);"), "warns open"},
		"a size by another name": {both("ctx->buf = kmalloc(64, GFP_KERNEL);", "use(ctx->buf, 64);"), both("ctx->buf = kmalloc(BUF_LEN, GFP_KERNEL);", "use(ctx->buf, BUF_LEN);"), "warns open"},
		"a size with a limit":    {both("ctx->buf = kmalloc(ctx->n, GFP_KERNEL);", "use(ctx->buf);"), both("ctx->buf = kmalloc(min(ctx->n, 64), GFP_KERNEL);", "fill(ctx->buf);"), "warns open"},
		"a buffer within one call": {both("p = kmalloc(8, GFP_KERNEL); if (!p) return -ENOMEM; if (ctx->x) { kfree(p); return 1; } else { kfree(p); }", ""),
			both("p = kvmalloc(16, GFP_KERNEL); if (!p) return -ENOMEM; if (ctx->x) { kvfree(p); return 1; } else { kvfree(p); }", "check(ctx);"), ""},
		"an overflow check": {both("n = ctx->a + 4; n = n >> 1; ctx->buf = kmalloc(n, GFP_KERNEL);", "use(ctx->buf);"),
			both("check_add_overflow(ctx->a, 4, &n); n = n >> 1; ctx->buf = kmalloc(n, GFP_KERNEL);", "fill(ctx->buf);"), ""},
		// The controls have a sure sign.
		"renamed and extended": {stores, strings.NewReplacer("struct ctx", "struct context", "int mode;", "int mode, more;").Replace(stores), "refuses open"},
		"a larger buffer":      {both("ctx->buf = kmalloc(64, GFP_KERNEL);", "use(ctx->buf, 64);"), both("ctx->buf = kmalloc(96, GFP_KERNEL);", "use(ctx->buf, 96);"), "refuses open"},
		"hidden by its stub":   {opened + stub, both("get_net(net);", "put_net(net);") + stub, "refuses open"},
		"stored and read anew": {both("file->private_data = find(inode);", "struct ctx *a = file->private_data;"),
			both("file->private_data = wrap(inode);", "struct box *a = file->private_data;"), "refuses release"},
	} {
		if got := verdict(tt.before, tt.after); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

// Preprocessor conditionals leave sources with missing or repeated tokens, which must not crash the analysis.
func TestDamagedSource(t *testing.T) {
	words := strings.Fields("again : for ( ; ; ) { switch ( a ) { case 1 : if ( ! ( p = get_net ( n ) ) || b ) goto again ; else x -> n ++ ; default : break ; } " +
		"do { WRITE_ONCE ( x -> n , x -> n + 1 ) ; put_net ( n ) ; } while ( b ) ; break ; } p = get_net ( n ) ; if ( p == NULL ) return 1 ; " +
		"x -> private = kmalloc ( sizeof ( * p ) + f ( & a , 2 ) , 0 ) ; atomic_set ( & x -> n , 1 ) ;")
	whole := request(strings.Join(words, " "), "put_net(n); x->n--;")
	if got := verdict(request("", ""), whole); got != "refuses submit" {
		t.Errorf("the undamaged source: %q", got)
	}
	for i := range words {
		for _, damaged := range [][]string{words[:i], words[i:], slices.Concat(words[:i], words[i+1:]), slices.Concat(words[:i+1], words[i:])} {
			text := request(strings.Join(damaged, " "), "put_net(n); x->n--;")
			verdict(request("", ""), text)
		}
	}
}
