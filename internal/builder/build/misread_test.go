package build

import (
	"strings"
	"testing"
)

func TestRenumbered(t *testing.T) {
	const text = "#define FMT_ARGV (1UL << 31) /* one */\n#define FMT_BINARY (1UL << 30)\n# define FMT_FILE\tBIT(28)\n#define CMD_GET 1\n#define CMD_SET 2\n" +
		"#define CMD_LAST CMD_SET\n#define WAIT (5 * HZ)\n#define NAME \"x\"\n#define MAX_LEN 64\n#define twice(a) a a\n" +
		"#define GONE (void *) -1L\n#define NONE ERR_PTR(-1)\n"
	for _, tt := range []struct{ old, fresh, want string }{
		{"", "", ""},
		{"CMD_LAST CMD_SET", "CMD_PUT 3\n#define CMD_LAST CMD_PUT", ""},
		{"<< 31", "<< 28", "FMT_ARGV by "}, // two have one value then: another mistake
		{"(1UL << 31)", "BIT(31)", ""},
		{"<< 31", "<< 27", "FMT_ARGV by "},
		{"SET 2", "PUT 2\n#define CMD_SET 3", "CMD_SET by CMD_PUT"},
		{"LEN 64", "LEN 30", ""},
		{"(5", "(6", "WAIT by "}, // whether anything remembers it, remembered tells
		{"(void *) -1L", "(void *) -2L", "GONE by "},
		{"(void *) -1L", "((struct item *)-1)", ""},
		{"ERR_PTR(-1)", "ERR_PTR(-2)", "NONE by "},
	} {
		var got []string
		for _, m := range renumbered(text, strings.Replace(text, tt.old, tt.fresh, 1)) {
			got = append(got, m.name+" by "+m.taker)
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%s to %s: %q, want %q", tt.old, tt.fresh, got, tt.want)
		}
	}
	swapped := strings.NewReplacer("<< 31", "<< 28", "BIT(28)", "BIT(31)").Replace(text)
	if got := renumbered(text, swapped); len(got) != 2 || got[0] != (macro{"FMT_ARGV", "FMT_FILE"}) {
		t.Errorf("swapped: %v", got)
	}
}

func TestRemembered(t *testing.T) {
	for text, want := range map[string]bool{
		"buf->flags = FLAG;\nif (buf->flags & FLAG)":                    true,
		"buf->flags |= OTHER |\n\tFLAG;\nreturn !(buf->flags & FLAG);":  true,
		"set_bit(FLAG, &x->flags);\nif (test_bit(FLAG, &x->flags))":     true,
		"x->state = FLAG;\nif (x->state == FLAG)":                       true,
		"x->state = FLAG_OTHER;\nif (x->state == FLAG_OTHER)":           false,
		"x->timeout = FLAG;\nschedule(x->timeout);":                     false,
		"writel(readl(x->regs) | FLAG, x->regs);\nif (readl(r) & FLAG)": false,
		"WRITE_ONCE(x->next, FLAG);\nif (READ_ONCE(x->next) != FLAG)":   true,
		"x->delay = wait;\nif (x->state == FLAG)":                       false,
	} {
		if got := remembered(text, "FLAG"); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}

func TestRedefined(t *testing.T) {
	const text = "#ifdef MANY\n#define SIZE 256\n#else\n#define SIZE 2 /* few */\n#endif\n#define OTHER 1\n"
	for _, tt := range []struct{ old, fresh, want string }{
		{"256", "128", "SIZE"},
		{"/* few */", "", ""},
		{"#define OTHER 1", "#define OTHER 1\n#define NEW 3", ""},
	} {
		if got := strings.Join(redefined(text, strings.Replace(text, tt.old, tt.fresh, 1)), " "); got != tt.want {
			t.Errorf("%s to %s: %q, want %q", tt.old, tt.fresh, got, tt.want)
		}
	}
}
