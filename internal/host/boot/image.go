package boot

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Image is what the boot loader would load for a kernel.
type Image struct {
	Kernel      string
	Initrds     []string // in the loader's order, so microcode comes first
	CommandLine string
}

// payload is the files of a boot entry, as the entry spells them.
type payload struct {
	kernel  string
	initrds []string
	// doubt says why only the boot loader can tell what the entry loads, or is "".
	doubt string
}

// payloadOf reads the body of a GRUB menu entry.
func payloadOf(body []command) (p payload) {
	loads := func(c command) bool {
		return strings.HasPrefix(c.name(), "linux") || strings.HasPrefix(c.name(), "initrd")
	}
	// Ubuntu's vt_handoff only keeps GRUB's screen contents.
	variable := func(f fragment) bool { return f.variable && f.text != "vt_handoff" }
	for _, c := range flatten(body) {
		switch args := expand(c.words, nil); {
		case slices.Contains([]string{"devicetree", "acpi", "badram", "cutmem", "source", "configfile", "chainloader"}, c.name()):
			p.doubt = "it uses the command " + c.name()
		case slices.ContainsFunc(slices.Concat(c.condition, c.body, c.otherwise), loads):
			p.doubt = "it loads the kernel or initrd under a condition"
		case !loads(c):
		case slices.ContainsFunc(slices.Concat(c.words...), variable) || len(args) < 2:
			p.doubt = "its " + c.name() + " line depends on a variable"
		case strings.HasPrefix(c.name(), "initrd"):
			p.initrds = args[1:]
		case p.kernel != "":
			p.doubt = "it loads several kernels"
		default:
			p.kernel = args[1]
		}
	}
	return p
}

// image returns what an entry loads. locate turns a path of the entry into one of the host.
func (e *entry) image(locate func(string) string) (Image, error) {
	switch {
	case e.via != "":
		return Image{}, errors.New("it starts a hypervisor")
	case e.loads.doubt != "":
		return Image{}, errors.New(e.loads.doubt)
	case e.loads.kernel == "" || len(e.loads.initrds) == 0 || e.arg("initrd") != "":
		return Image{}, errors.New("it does not list its kernel and initrds")
	case strings.ContainsAny(strings.Join(e.args, ""), " \t\"'\\$"): // each loader quotes in its own way
		return Image{}, errors.New("its command line has quotes or variables")
	}
	var files []string
	for _, name := range append([]string{e.loads.kernel}, e.loads.initrds...) {
		if size(locate(name)) == 0 {
			return Image{}, fmt.Errorf("its file %s was not found", name)
		}
		files = append(files, locate(name))
	}
	return Image{files[0], files[1:], strings.Join(slices.DeleteFunc(slices.Clone(e.args), addedByLoader), " ")}, nil
}

// Image implements Loader.
func (g GRUB) Image(release string) (Image, error) {
	m, err := g.menu()
	if err != nil {
		return Image{}, err
	}
	e, err := m.entry(release)
	if err != nil {
		return Image{}, err
	}
	// Paths start with /boot unless that is a file system of its own.
	return e.image(func(name string) string { return filepath.Join(g.Root, "boot", strings.TrimPrefix(name, "/boot/")) })
}

// Image implements Loader.
func (s SystemdBoot) Image(release string) (Image, error) {
	e, err := s.entry(release)
	if err != nil {
		return Image{}, err
	}
	return e.image(func(name string) string { return filepath.Join(e.partition, name) })
}
