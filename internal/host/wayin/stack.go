package wayin

import (
	"debug/elf"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// module is a line of a PAM service's configuration.
type module struct {
	stage, file string
	// dispensable is set if logins work without the module.
	dispensable bool
	arguments   []string
}

// stack is what a login through a PAM service uses. It lacks the password stage.
type stack struct {
	// files are those of the configuration.
	files   []string
	modules []module
}

// entryPoints are the functions that PAM calls, by stage.
var entryPoints = map[string]string{"auth": "pam_sm_authenticate", "account": "pam_sm_acct_mgmt", "session": "pam_sm_open_session"}

const maxIncludes = 64

// configuration returns the file of a PAM service or of an include, or "".
func (c Checker) configuration(name string) string {
	candidates := []string{"/etc/pam.d/" + name, "/usr/lib/pam.d/" + name}
	if path.IsAbs(name) {
		candidates = []string{name}
	}
	if i := slices.IndexFunc(candidates, c.exists); i >= 0 {
		return candidates[i]
	}
	return ""
}

// moduleDirectory returns the directory of the modules for the agent's own architecture, or "".
func (c Checker) moduleDirectory() string {
	multiarch := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH] + "-linux-gnu"
	found := c.glob("/lib/"+multiarch+"/security/pam_*.so", "/lib64/security/pam_*.so")
	if len(found) == 0 {
		return ""
	}
	return path.Dir(found[0])
}

var pamLine = lazy.Regexp(`^(-?)(\w+)\s+(\[[^]]*\]|\S+)\s+(\S+)(.*)`)

// stackOf returns the stack of a PAM service, whose modules are in a directory.
func (c Checker) stackOf(service, directory string) (s stack) {
	included := map[[2]string]bool{}
	var add func(name, onlyStage string)
	add = func(name, onlyStage string) {
		file := c.configuration(name)
		if file == "" || included[[2]string{file, onlyStage}] || len(included) == maxIncludes {
			return
		}
		included[[2]string{file, onlyStage}] = true
		if !slices.Contains(s.files, file) {
			s.files = append(s.files, file)
		}
		for line := range strings.Lines(strings.ReplaceAll(c.text(file), "\\\n", " ")) {
			line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
			if other, isInclude := strings.CutPrefix(line, "@include"); isInclude { // Debian's form
				add(strings.TrimSpace(other), onlyStage)
				continue
			}
			match := pamLine().FindStringSubmatch(line)
			if match == nil {
				continue
			}
			stage, control, name := strings.ToLower(match[2]), strings.ToLower(match[3]), match[4]
			if used := entryPoints[stage] != "" && (onlyStage == "" || stage == onlyStage); !used {
				continue
			}
			if control == "include" || control == "substack" {
				add(name, stage)
				continue
			}
			if !path.IsAbs(name) {
				name = path.Join(directory, name)
			}
			mayBeAbsent := match[1] == "-" && control == "sufficient"
			dispensable := mayBeAbsent || control == "optional" || strings.Contains(control, "module_unknown=ignore")
			s.modules = append(s.modules, module{stage, name, dispensable, strings.Fields(match[5])})
		}
	}
	add(service, "")
	return s
}

// moduleFiles returns the files of the modules that meet a condition, each once.
func (s stack) moduleFiles(keep func(module) bool) (files []string) {
	for _, m := range s.modules {
		if keep(m) && !slices.Contains(files, m.file) {
			files = append(files, m.file)
		}
	}
	return files
}

// namedFiles returns the files in the arguments of the account stage, such as a list of allowed users.
func (s stack) namedFiles() (files []string) {
	for _, m := range s.modules {
		for _, argument := range m.arguments {
			if _, value, _ := strings.Cut(argument, "="); m.stage == "account" && path.IsAbs(value) {
				files = append(files, value)
			}
		}
	}
	return files
}

// lacks reports whether logins need a module whose file is missing, or has no function for its stage.
// It leaves a file that it cannot read to the dynamic loader.
func (c Checker) lacks(m module) bool {
	if m.dispensable {
		return false
	}
	f, err := safefile.Open(c.path(m.file))
	if err != nil {
		return !c.exists(m.file)
	}
	defer f.Close()
	library, err := elf.NewFile(f)
	if err != nil {
		return false
	}
	symbols, err := library.DynamicSymbols()
	return err == nil && !slices.ContainsFunc(symbols, func(s elf.Symbol) bool { return s.Name == entryPoints[m.stage] })
}
