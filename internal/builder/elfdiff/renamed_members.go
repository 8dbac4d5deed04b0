package elfdiff

import "github.com/afloat-project/afloat/internal/base/lazy"

// Rename is a type whose members keep their places and types under new names.
// Only a person can tell whether they still mean the same.
type Rename struct {
	Type string `json:"type"`
	// Members has one entry for each, such as "quota to left".
	Members []string `json:"members"`
}

// spare matches the names of members that hold no value. Existing objects may have anything there.
var spare = lazy.Regexp(`(?i)(^|[._])(pad|padding|unused|reserved|rsvd?|resv?|spare|dummy)[0-9]*($|_)`)

// renamedMembers describes the members that have another name in a later version. It returns nil if anything else differs.
func (s *shape) renamedMembers(o *shape) (renamed []string) {
	if s.enum || o.enum || s.size != o.size || s.align != o.align || s.kind != o.kind || len(s.parts) != len(o.parts) {
		return nil
	}
	for i, p := range s.parts {
		q := o.parts[i]
		if p == q {
			continue
		}
		samePlace := p.at == q.at && p.kind == q.kind && p.bytes == q.bytes
		swapped := o.part(p.name) != nil || s.part(q.name) != nil
		if !samePlace || swapped || spare().MatchString(p.name) || spare().MatchString(q.name) {
			return nil
		}
		renamed = append(renamed, p.name+" to "+q.name)
	}
	return renamed
}
