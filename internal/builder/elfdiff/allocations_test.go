package elfdiff

import (
	"slices"
	"strings"
	"testing"
)

func TestResized(t *testing.T) {
	const source = prelude + `extern void *__kmalloc(unsigned long, int), *kmalloc_trace(void *, int, unsigned long), free(void *); extern char caches[];
		void *make(int a) { void **p = __kmalloc(4096, 7); if (p) *p = kmalloc_trace(caches + 8, 7, 64); printk("made", 4096); return p; }`
	for _, tt := range []struct {
		old, fresh string
		want       []Resize
	}{
		{"4096, 7", "8192, 7", []Resize{{"make", 4096, 8192, true}}},
		{"4096, 7); if", `8192, 7); printk("more"); if`, []Resize{{"make", 4096, 8192, false}}},
		{"4096, 7", "2048, 7", []Resize{{"make", 4096, 2048, true}}},
		{"7, 64", "7, 96", []Resize{{"make", 64, 96, true}}},
		{`"made", 4096`, `"made", 8192`, nil},
		{"4096, 7", "a, 7", nil},
	} {
		d := diff(t, source, strings.Replace(source, tt.old, tt.fresh, 1))
		if len(d.Changed) != 1 || !slices.Equal(d.Resized, tt.want) {
			t.Errorf("%s to %s: %v, changed %v", tt.old, tt.fresh, d.Resized, names(d.Changed))
		}
	}
}
