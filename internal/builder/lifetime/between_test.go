package lifetime

import (
	"strings"
	"testing"
)

// TestBetweenCalls: what one call into the kernel begins and another ends.
func TestBetweenCalls(t *testing.T) {
	for _, tt := range []struct{ what, open, release, want string }{
		{"a lock", "down_read(&ctx->sem);", "up_read(&ctx->sem);", "open"},
		{"a lock that may fail", "if (mutex_lock_killable(&ctx->lock)) {\n\t\treturn -EINTR;\n\t}\n\tif (ctx->bad) {\n\t\tmutex_unlock(&ctx->lock);\n\t\treturn -EIO;\n\t}", "mutex_unlock(&ctx->lock);", "open"},
		{"a charge", "atomic_long_add(1, &ctx->user->locked);", "atomic_long_sub(1, &ctx->user->locked);", "open"},
		{"by another word", "mem_charge(ctx);", "mem_uncharge(ctx);", "open"},
		{"a user", "get_uid(ctx->user);", "free_uid(ctx->user);", "open"},
		{"a lock in each", "mutex_lock(&ctx->lock);\n\tmutex_unlock(&ctx->lock);", "mutex_lock(&ctx->lock);\n\tmutex_unlock(&ctx->lock);", ""},
		{"of others", "down_read(&ctx->sem);", "up_read(&ctx->other);", ""},
	} {
		bothWays(t, tt.what, with(tt.open, "end(ctx);", tt.release), tt.want)
	}
}

const made = `
static LIST_HEAD(all);

static void stop(struct ctx *ctx)
{
	if (ctx->armed) {
		list_del(&ctx->node);
	}
}

static struct ctx *make(void)
{
	struct ctx *ctx = kzalloc(sizeof(*ctx), GFP_KERNEL);

	ctx->flags = 0;
	return ctx;
}

static void expire(struct work_struct *work)
{
	struct ctx *ctx = container_of(work, struct ctx, work);

	done(ctx);
}

static int arm(struct ctx *ctx)
{
	ctx->armed = true;
	list_add(&ctx->node, &all);
	return 0;
}
`

// TestMadeReady: objects that exist were never made ready for what patched code demands of them.
func TestMadeReady(t *testing.T) {
	const del = "if (ctx->armed) {\n\t\tlist_del(&ctx->node);\n\t}"
	for _, tt := range []struct {
		what string
		swap []string
		want string
	}{
		{"a list that is always used", []string{"ctx->flags = 0;", "ctx->flags = 0;\n\tINIT_LIST_HEAD(&ctx->node);", del, "list_del_init(&ctx->node);\n\tuse(&ctx->node);"}, "make"},
		{"a list that is used as before", []string{"ctx->flags = 0;", "ctx->flags = 0;\n\tINIT_LIST_HEAD(&ctx->node);", "done(ctx);", "gone(ctx);"}, ""},
		{"a flag", []string{"ctx->flags = 0;", "ctx->flags = CTX_ALIVE;", "done(ctx);", "BUG_ON(!(ctx->flags & CTX_ALIVE));"}, "make"},
		{"a flag without which nothing is done", []string{"ctx->flags = 0;", "ctx->flags = CTX_ALIVE;", "done(ctx);", "if (!(ctx->flags & CTX_ALIVE))\n\t\treturn;"}, "make"},
		{"a flag for something more", []string{"ctx->flags = 0;", "ctx->flags = CTX_LOUD;", "done(ctx);", "if (ctx->flags & CTX_LOUD)\n\t\tring(ctx);"}, ""},
		{"a new container", []string{"static void stop(", "static DEFINE_XARRAY(owners);\n\nstatic void stop(", "ctx->flags = 0;", "xa_store(&owners, ctx->id, ctx, GFP_KERNEL);",
			"done(ctx);", "use(((struct owner *)xa_load(&owners, ctx->id))->uid);"}, "make"},
		{"a new container that need not have it", []string{"static void stop(", "static DEFINE_XARRAY(owners);\n\nstatic void stop(", "ctx->flags = 0;", "xa_store(&owners, ctx->id, ctx, GFP_KERNEL);",
			"done(ctx);", "struct owner *o = xa_load(&owners, ctx->id);\n\n\tif (o)\n\t\tuse(o->uid);"}, ""},
		{"once more", []string{"ctx->armed = true;", "static bool ready;\n\n\tif (!ready) {\n\t\tINIT_LIST_HEAD(&all);\n\t\tready = true;\n\t}"}, "arm"},
		{"something new once", []string{"static void stop(", "static struct list_head some;\n\nstatic void stop(", "ctx->armed = true;", "static bool ready;\n\n\tif (!ready) {\n\t\tINIT_LIST_HEAD(&some);\n\t\tready = true;\n\t}"}, ""},
		{"work of another member", []string{"struct ctx, work);", "struct ctx, other);"}, "expire"},
	} {
		if got := functions(made, strings.NewReplacer(tt.swap...).Replace(made)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}

// TestReadyElsewhere: a timer is made ready when its object is made, and no longer where it is armed.
func TestReadyElsewhere(t *testing.T) {
	before := strings.Replace(made, "ctx->armed = true;", "timer_setup(&ctx->timer, expired, 0);\n\tmod_timer(&ctx->timer, 1);", 1)
	after := strings.NewReplacer("ctx->armed = true;", "mod_timer(&ctx->timer, 1);", "ctx->flags = 0;", "timer_setup(&ctx->timer, expired, 0);").Replace(made)
	if got := functions(before, after); got != "make" {
		t.Errorf("found %q", got)
	}
}

// TestSystemCalls: a file may define several, by one macro.
func TestSystemCalls(t *testing.T) {
	s := read("\nSYSCALL_DEFINE1(one, int, a)\n{\n\treturn a;\n}\n\nSYSCALL_DEFINE1(two, int, a)\n{\n\treturn a + 1;\n}\n")
	if s.functions["one"] == nil || s.functions["two"] == nil {
		t.Errorf("read %v", s.functions)
	}
}

// TestSuperseded: functions that a live patch has brought along are not redirected by the next one.
func TestSuperseded(t *testing.T) {
	const kernel = "\nstatic void tick(struct timer *t)\n{\n\tring(t);\n}\n"
	const helper = "\nstatic void count(struct timer *t)\n{\n\tt->n++;\n}\n"
	const timer = kernel + helper + "\nstatic void often(struct timer *t)\n{\n\tcount(t);\n}\n"
	armed := timer + "\nstatic void arm(struct timer *t)\n{\n\tt->function = often;\n}\n"
	for _, tt := range []struct{ what, earlier, old, fresh, want string }{
		{"a timer's function", armed, "count(t);\n}", "count(t);\n\tring(t);\n}", "often"},
		{"what it calls", armed, "t->n++", "t->n += 2", "often"},
		{"gone", armed, "often", "seldom", "often"},
		{"work of a variable", timer + "\nstatic DECLARE_WORK(alive, often);\n", "t->n++", "t->n += 2", "often"},
		{"in a table", timer + "\nstatic const struct ops ops = {\n\t.tick = often,\n};\n", "t->n++", "t->n += 2", "often"},
		{"the kernel's own", armed, "ring(t)", "ring(t, 1)", ""},
		{"called in turn", timer + "\nstatic void all(struct list *l)\n{\n\tfor_each_timer(l, often);\n}\n", "t->n++", "t->n += 2", ""},
		{"only called", timer, "t->n++", "t->n += 2", ""},
		{"the author's callback", timer + "\nAFLOAT_CALLBACKS(.pre_patch = often);\n", "t->n++", "t->n += 2", ""},
	} {
		var got strings.Builder
		for _, a := range Superseded([]Succession{{"x.c", kernel, tt.earlier, strings.ReplaceAll(tt.earlier, tt.old, tt.fresh)}}) {
			got.WriteString(a.Function)
		}
		if got.String() != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got.String(), tt.want)
		}
	}
}
