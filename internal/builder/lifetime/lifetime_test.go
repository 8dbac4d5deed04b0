package lifetime

import (
	"strings"
	"testing"
)

const ring = `
#define SLOTS(n) (n)
#define SPARE 0
static size_t slots(unsigned int n)
{
	return n;
}

static int resize(struct pipe *pipe, unsigned int nr)
{
	struct buf *bufs;

	bufs = kcalloc(nr, sizeof(*bufs), GFP_KERNEL);
	if (!bufs)
		return -ENOMEM;
	kfree(pipe->bufs);
	pipe->bufs = bufs;
	return 0;
}

static void *text(size_t len)
{
	size_t bytes = len + SPARE;

	return kmalloc(bytes, GFP_KERNEL);
}

static int make(struct pipe *pipe, unsigned int nr)
{
	pipe->title = text(nr);
	return resize(pipe, nr);
}

static int fill(struct pipe *pipe, const char *from)
{
	char *copy = kmalloc(pipe->len, GFP_KERNEL);
	int err = read(copy, from);

	kfree(copy);
	return err;
}

static int write(struct pipe *pipe, struct buf *buf)
{
	pipe->bufs[pipe->head] = *buf;
	return 0;
}

static void end(struct pipe *pipe)
{
	kfree(pipe->bufs);
	kfree(pipe);
}
`

// writes is another change of the code that uses the buffers.
const writes = "pipe->bufs[pipe->head] = *buf;"

func TestSizes(t *testing.T) {
	usesTitle := map[string]string{"text": "pipe->title[pipe->nr] = 0;"}
	for _, tt := range []struct {
		what, old, fresh string
		want             string // the function that is found
	}{
		{"nothing", "", "", ""},
		{"two for one", "kcalloc(nr,", "kcalloc(2 * nr,", "resize"},
		{"eight more", "bytes = len", "bytes = 8 + len", "text"},
		{"assigned before", "struct buf *bufs;\n", "struct buf *bufs;\n\n\tnr *= 2;", "resize"},
		{"by a macro", "SPARE 0", "SPARE 8", "text"},
		{"by the caller", "resize(pipe, nr)", "resize(pipe, nr + 1)", "make"},
		{"by the caller, for a member that nothing else uses anew", "text(nr)", "text(2 * nr)", ""},
		{"a further term", "kcalloc(nr,", "kcalloc(nr + pipe->spare,", "resize"},
		{"an array allocated as one", "kcalloc(nr, sizeof(*bufs)", "kzalloc(sizeof(struct buf) * (size_t)nr", ""},
		{"size_mul", "kcalloc(nr, sizeof(*bufs)", "kzalloc(size_mul(nr, sizeof(*bufs))", ""},
		{"array_size", "kcalloc(nr, sizeof(*bufs)", "kzalloc(array_size(sizeof(*bufs), nr)", ""},
		{"by objects", "kcalloc(nr, sizeof(*bufs), GFP_KERNEL)", "kzalloc_objs(*bufs, nr)", ""},
		{"by more objects", "kcalloc(nr, sizeof(*bufs), GFP_KERNEL)", "kzalloc_objs(*bufs, nr + 1)", "resize"},
		{"checked", "size_t bytes = len + SPARE;", "size_t bytes;\n\n\tif (check_add_overflow(len, SPARE, &bytes))\n\t\treturn NULL;", ""},
		{"freed by the same function", "kmalloc(pipe->len,", "kmalloc(pipe->len + 1,", ""},
		{"other flags", "sizeof(*bufs), GFP_KERNEL", "sizeof(*bufs), GFP_KERNEL_ACCOUNT", ""},
		{"a check before", "struct buf *bufs;\n", "struct buf *bufs;\n\n\tif (nr > 64)\n\t\treturn -EINVAL;", ""},
	} {
		fresh := strings.Replace(ring, tt.old, tt.fresh, 1)
		if got := functions(ring, strings.Replace(fresh, writes, "pipe->bufs[pipe->tail] = *buf;"+usesTitle[tt.want], 1)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
		if got := functions(ring, fresh); got != "" && tt.want != "make" {
			t.Errorf("%s, and nothing else changes: %q", tt.what, got)
		}
	}
}

// TestSameFunction: one function allocates a buffer and uses that of an earlier call.
func TestSameFunction(t *testing.T) {
	const text = "\nstatic int ioctl(struct dev *dev, int cmd, int n)\n{\n\tswitch (cmd) {\n\tcase MAKE:\n\t\tdev->buf = kmalloc(n, GFP_KERNEL);\n\t\tbreak;\n" +
		"\tcase FILL:\n\t\tdev->buf[n] = 1;\n\t}\n\treturn 0;\n}\n"
	if got := functions(text, strings.NewReplacer("kmalloc(n", "kmalloc(2 * n", "buf[n]", "buf[2 * n]").Replace(text)); got != "ioctl" {
		t.Errorf("found %q", got)
	}
}

// TestMoved: a buffer is allocated by a function that did not do so before.
func TestMoved(t *testing.T) {
	fresh := strings.Replace(ring, "pipe->title = text(nr);", "", 1)
	fresh = strings.Replace(fresh, writes, "if (!pipe->title)\n\t\tpipe->title = text(2 * pipe->nr);", 1)
	if got := functions(strings.Replace(ring, "text(nr)", "text(pipe->nr)", 1), fresh); got != "write" {
		t.Errorf("found %q", got)
	}
}

// TestElsewhere: a buffer is allocated by a function of another file.
func TestElsewhere(t *testing.T) {
	before := strings.Replace(ring, "pipe->title = text(nr);", "pipe->title = ring_alloc(pipe, nr);", 1)
	fresh := strings.NewReplacer("ring_alloc(pipe, nr)", "ring_alloc(pipe, nr + 4)", writes, "pipe->title[pipe->nr] = 0;").Replace(before)
	if got := verdict(before, fresh); got != "warns make" {
		t.Errorf("verdict %q", got)
	}
}

func TestPassing(t *testing.T) {
	for _, tt := range []struct {
		old, fresh string
		want       bool
	}{
		{"kmalloc(pipe->len,", "kmalloc(2 * pipe->len,", true},
		{"kmalloc(pipe->len, GFP_KERNEL);\n", "kmalloc(2 * pipe->len, GFP_KERNEL);\n\tpipe->copy = copy;\n", true},
		{"kcalloc(nr,", "kcalloc(2 * nr,", false},
	} {
		if _, passing := Compare(Read([]File{{"x.c", ring, strings.Replace(ring, tt.old, tt.fresh, 1)}})); passing["x.c"] != tt.want {
			t.Errorf("%s: %t", tt.fresh, passing["x.c"])
		}
	}
}

func TestFlexibleArrays(t *testing.T) {
	const text = "\nstatic struct set *make(int n)\n{\n\tstruct set *s = kzalloc(struct_size(s, items, n), GFP_KERNEL);\n\n\treturn s;\n}\n\nstatic int use(struct set *s)\n{\n\treturn 1;\n}\n"
	for size, want := range map[string]string{"struct_size(s, items, n + 1)": "make", "sizeof(*s) + sizeof(s->items[0]) * n": ""} {
		fresh := strings.NewReplacer("struct_size(s, items, n)", size, "return 1", "return 2").Replace(text)
		if got := functions(text, fresh); got != want {
			t.Errorf("%s: %q", size, got)
		}
	}
}

func TestKinds(t *testing.T) {
	for _, tt := range []struct {
		what string
		swap []string
		want string
	}{
		{"both ends", []string{"kcalloc(nr", "vcalloc(nr", "kfree(pipe->bufs)", "vfree(pipe->bufs)"}, "resize"},
		{"by new functions", []string{"kcalloc(nr", "vcalloc(nr", "kfree(pipe->bufs)", "give(pipe->bufs)", "static void end(",
			"static void give(void *p)\n{\n\tvfree(p);\n}\n\nstatic void end("}, "resize"},
		{"by the device", []string{"kcalloc(nr", "devm_kcalloc(pipe->dev, nr", "kfree(pipe->bufs);", ""}, "resize"},
		{"another cache", []string{"kcalloc(nr, sizeof(*bufs),", "kmem_cache_alloc(large,", writes, "pipe->bufs[9] = *buf;"}, "resize"},
		{"a copy", []string{"kmalloc(pipe", "kvmalloc(pipe", "kfree(copy)", "kvfree(copy)"}, ""},
		{"a release that was wrong", []string{"kfree(pipe)", "kvfree(pipe)"}, ""},
	} {
		if got := functions(ring, strings.NewReplacer(tt.swap...).Replace(ring)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}

const opened = `
static void drop(struct ctx *ctx)
{
	kref_put(&ctx->kref, gone);
}

static int open(struct inode *inode, struct file *file)
{
	struct ctx *ctx = find(inode);

	ctx->mode = 1;
	return 0;
}

static int queue(struct ctx *ctx)
{
	return schedule(ctx);
}

static int release(struct inode *inode, struct file *file)
{
	struct ctx *ctx = find(inode);

	end(ctx);
	return 0;
}
`

// with is that source with more code in open(), and before a place in another function.
func with(open, before, more string) string {
	return strings.NewReplacer("ctx->mode = 1;", "ctx->mode = 1;\n\t"+open, before, more+"\n\t"+before).Replace(opened)
}

// bothWays wants the same function found when the code comes and when it goes.
func bothWays(t *testing.T, what, fresh, want string) {
	t.Helper()
	if got := functions(opened, fresh); got != want {
		t.Errorf("%s: %q, want %q", what, got, want)
	}
	if got := functions(fresh, opened); got != want {
		t.Errorf("%s, no longer: %q, want %q", what, got, want)
	}
}

func TestReferences(t *testing.T) {
	for _, tt := range []struct{ what, open, release, want string }{
		{"both", "get_user_ns(ctx->ns);", "put_user_ns(ctx->ns);", "open"},
		{"of a module", "__module_get(THIS_MODULE);", "module_put(THIS_MODULE);", "open"},
		{"a counter", "refcount_inc(&ctx->users);", "if (refcount_dec_and_test(&ctx->users))\n\t\tgone(ctx);", "open"},
		{"a plain counter", "ctx->users++;", "if (--ctx->users == 0)\n\t\tgone(ctx);", "open"},
		{"by a function of the file", "kref_get(&ctx->kref);", "drop(ctx);", "open"},
		{"from the first value", "refcount_set(&ctx->users, 2);", "if (refcount_dec_and_test(&ctx->users))\n\t\tgone(ctx);", "open"},
		{"a place in a list", "list_add(&ctx->node, &all);", "list_del(&ctx->node);", "open"},
		{"a file", "ctx->f = get_file(file);", "fput(ctx->f);", "open"},
		{"a counter that others read meanwhile", "WRITE_ONCE(ctx->users, ctx->users + 1);", "if (--ctx->users == 0)\n\t\tgone(ctx);", "open"},
		{"a lock of each call", "lock_sock(sk);\n\trelease_sock(sk);", "lock_sock(sk);\n\trelease_sock(sk);", ""},
		{"for a while", "get_user_ns(ctx->ns);\n\tput_user_ns(ctx->ns);", "", ""},
		{"a leak", "", "put_user_ns(ctx->ns);", ""},
		{"in other places", "get_user_ns(ctx->ns);", "put_pid(ctx->pid);", ""},
		{"what is no reference", "get_user(x, ctx->p);", "put_user(x, ctx->p);", ""},
	} {
		bothWays(t, tt.what, with(tt.open, "end(ctx);", tt.release), tt.want)
	}
}

// TestSpelling: another way to write the same is no change.
func TestSpelling(t *testing.T) {
	plain := with("ctx->users++;", "end(ctx);", "ctx->users--;")
	once := strings.NewReplacer("ctx->users++", "WRITE_ONCE(ctx->users, ctx->users + 1)", "ctx->users--", "WRITE_ONCE(ctx->users, ctx->users - 1)").Replace(plain)
	if got := functions(plain, once); got != "" {
		t.Errorf("WRITE_ONCE() instead of ++ and --: %q", got)
	}
}

func TestMembers(t *testing.T) {
	for _, tt := range []struct{ what, open, queue, want string }{
		{"a pointer", "ctx->owner = inode;", "use(ctx->owner->i_ino);", "open"},
		{"of a file", "file->private_data = ctx;", "use(ctx->file->private_data);", "open"},
		{"a list", "INIT_LIST_HEAD(&ctx->waiting);", "list_add(&ctx->waiting, &all);", "open"},
		{"a lock", "mutex_init(&ctx->lock);", "mutex_lock(&ctx->lock);", "open"},
		{"asked for first", "ctx->owner = inode;", "if (ctx->owner)\n\t\tuse(ctx->owner->i_ino);", ""},
		{"asked for by a variable", "ctx->owner = inode;", "struct inode *i = ctx->owner;\n\n\tif (i && i->i_ino)\n\t\tuse(i);", ""},
		{"an element", "ctx->owners[0] = inode;", "use(ctx->owners[0]->i_ino);", "open"},
		{"a divisor", "ctx->level = 3;", "use(8 / ctx->level);", "open"},
		{"a number", "ctx->level = 3;", "use(ctx->level);", ""},
		{"not used", "ctx->owner = inode;", "", ""},
	} {
		if got := functions(opened, with(tt.open, "return schedule", tt.queue)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}

func TestBorrowed(t *testing.T) {
	own := strings.NewReplacer("ctx->mode = 1;", "ctx->name = kstrdup(shared, GFP_KERNEL);", "end(ctx);", "kfree(ctx->name);\n\tend(ctx);").Replace(opened)
	shared := strings.Replace(opened, "ctx->mode = 1;", "ctx->name = shared;", 1)
	nothing := strings.Replace(opened, "ctx->mode = 1;", "ctx->name = NULL;", 1)
	for _, tt := range []struct{ what, before, after, want string }{
		{"its own", shared, own, "open"}, {"no longer", own, shared, "open"}, {"instead of nothing", nothing, own, ""},
		{"a leak", strings.Replace(own, "kfree(ctx->name);", "", 1), own, ""},
	} {
		if got := functions(tt.before, tt.after); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}

// TestGivenBackElsewhere: what is given back when a file is closed was so when it was queued.
func TestGivenBackElsewhere(t *testing.T) {
	before := strings.Replace(opened, "return schedule(ctx);", "put_pid(ctx->pid);\n\treturn schedule(ctx);", 1)
	after := strings.Replace(opened, "end(ctx);", "put_pid(ctx->pid);\n\tend(ctx);", 1)
	if got := functions(before, after); got != "release" {
		t.Errorf("found %q", got)
	}
	helped := strings.Replace(after, "return schedule(ctx);", "release(NULL, ctx->file);\n\treturn schedule(ctx);", 1)
	if got := functions(before, helped); got != "" {
		t.Errorf("by a function that it calls: found %q", got)
	}
}

// TestWithinOneCall: what a function takes for the one that calls it, that one gives back.
func TestWithinOneCall(t *testing.T) {
	fresh := strings.NewReplacer("return schedule(ctx);", "get_user_ns(ctx->ns);\n\treturn schedule(ctx);", "end(ctx);", "queue(ctx);\n\tput_user_ns(ctx->ns);").Replace(opened)
	if got := functions(opened, fresh); got != "" {
		t.Errorf("found %q", got)
	}
}

// functions are those that are found, each once.
func functions(before, after string) string {
	var out []string
	found, _ := Compare(Read([]File{{"fs/ring.c", before, after}}))
	for _, f := range found {
		if len(out) == 0 || out[len(out)-1] != f.Function {
			out = append(out, f.Function)
		}
	}
	return strings.Join(out, " ")
}
