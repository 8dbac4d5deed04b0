package settings

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

// Record applies the flags of join to loaded settings, and returns the function that stores them.
//
// A value goes to agent.yaml only if that file already has its key, and otherwise to agent.json.
// Release 5654a0f rejects these keys in agent.yaml, and configuration management that was written
// for it replaces that file and expects the flags of join to survive.
func (s *Settings) Record(given Host) (store func() error, err error) {
	// The earlier name and labels may be those of the machine that this one was cloned from.
	own, legacy := s.own, Host{Ceiling: s.legacy.Ceiling}
	if own.Name != "" {
		own.Name = cmp.Or(given.Name, own.Name)
	} else {
		legacy.Name = given.Name
	}
	if own.Labels != nil {
		own.Labels = maps.Clone(own.Labels)
		maps.Copy(own.Labels, given.Labels)
	} else {
		legacy.Labels = given.Labels
	}
	if own.Ceiling != "" {
		own.Ceiling = cmp.Or(given.Ceiling, own.Ceiling)
	} else {
		legacy.Ceiling = cmp.Or(given.Ceiling, legacy.Ceiling)
	}
	text, ok := s.edited(changes(s.own, own), "join")
	if !ok {
		return nil, fmt.Errorf("cannot update %s automatically: set name, labels and ceiling in that file, and join without those flags", s.path)
	}
	s.Host = own.over(legacy).over(defaults)
	return func() (err error) {
		if s.hasLegacy || len(changes(Host{}, legacy)) > 0 {
			data, _ := json.MarshalIndent(legacy, "", "  ") // strings always marshal
			err = replace(filepath.Join(*s.config, legacyName), append(data, '\n'))
		}
		if err == nil && !bytes.Equal(text, s.text) {
			err = replace(s.path, text)
		}
		return err
	}, nil
}

// changes returns the settings in which to differs from from, as fields of agent.yaml.
func changes(from, to Host) (fields []syntax.Field) {
	scalar := func(key, value string) syntax.Field {
		return syntax.Field{Key: key, Value: &syntax.Node{Kind: syntax.Scalar, Text: value}}
	}
	if to.Name != from.Name {
		fields = append(fields, scalar("name", to.Name))
	}
	if !maps.Equal(to.Labels, from.Labels) {
		labels := &syntax.Node{Kind: syntax.Mapping}
		for _, key := range slices.Sorted(maps.Keys(to.Labels)) {
			labels.Fields = append(labels.Fields, scalar(key, to.Labels[key]))
		}
		fields = append(fields, syntax.Field{Key: "labels", Value: labels})
	}
	if to.Ceiling != from.Ceiling {
		fields = append(fields, scalar("ceiling", string(to.Ceiling)))
	}
	return fields
}

// edited returns agent.yaml with fields appended, and the entries that they replace commented
// out. It reports whether the result has exactly the intended settings.
func (s *Settings) edited(fields []syntax.Field, command string) (text []byte, ok bool) {
	if len(fields) == 0 {
		return s.text, true
	}
	format := func(fields []syntax.Field) []byte {
		return (&syntax.Node{Kind: syntax.Mapping, Fields: fields}).Format()
	}
	before, err := syntax.YAML(s.text) // reading has turned the single values in s.fields into lists
	if err != nil {
		return nil, false
	}
	var kept []syntax.Field
	replaced := false
	for i, line := range slices.Collect(bytes.Lines(s.text)) {
		for _, f := range before.Fields {
			if f.Line != i+1 {
				continue
			}
			if replaced = slices.ContainsFunc(fields, func(g syntax.Field) bool { return g.Key == f.Key }); !replaced {
				kept = append(kept, f)
			}
		}
		if content := bytes.TrimSpace(line); replaced && len(content) > 0 && content[0] != '#' {
			text = append(text, '#')
		}
		text = append(text, line...)
	}
	text = fmt.Appendf(text, "\n# Set by afloat-agent %s.\n%s", command, format(fields))
	root, err := syntax.YAML(text)
	return text, err == nil && bytes.Equal(root.Format(), format(append(kept, fields...)))
}

// replace writes a file through a symbolic link, and keeps its mode.
func replace(path string, data []byte) error {
	mode := fs.FileMode(0o644)
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}
	return safefile.Replace(path, data, mode)
}
