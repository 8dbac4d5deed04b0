package build

import "testing"

func TestOffAt(t *testing.T) {
	const text = `#ifndef HEADER
a 2
#ifdef CONFIG_ON
b 4
#else
c 6
#endif
#if IS_ENABLED(CONFIG_MODULE) /* or built in */
d 9
#elif defined(CONFIG_OFF)
e 11
#endif
#ifdef CONFIG_OFF
f 14
#if HZ > 100
g 16
#endif
#else
h 19
#endif
`
	config := map[string]string{"CONFIG_ON": "y", "CONFIG_MODULE": "m"}
	for _, tt := range []struct {
		first, last int
		want        string
	}{
		{2, 2, ""}, {4, 4, ""}, {6, 6, "CONFIG_ON"}, {9, 9, ""}, {11, 11, ""}, {14, 14, "CONFIG_OFF"}, {16, 16, "CONFIG_OFF"}, {14, 16, "CONFIG_OFF"}, {19, 19, ""}, {14, 19, ""}, {13, 17, "CONFIG_OFF"}, {4, 6, ""},
	} {
		if got := offAt(text, tt.first, tt.last, config); got != tt.want {
			t.Errorf("lines %d to %d: %q, want %q", tt.first, tt.last, got, tt.want)
		}
	}
}

func TestConfigured(t *testing.T) {
	const text = "#ifdef CONFIG_ON\nreal\n#else\nstub\n#endif\n#if HZ > 100\nunknown\n#endif\n"
	for value, want := range map[string]string{"y": "#ifdef CONFIG_ON\nreal\n", "": "#else\nstub\n"} {
		if got := configured(text, map[string]string{"CONFIG_ON": value}); got != want+"#endif\n#if HZ > 100\nunknown\n#endif\n" {
			t.Errorf("CONFIG_ON=%s: %q", value, got)
		}
	}
}
