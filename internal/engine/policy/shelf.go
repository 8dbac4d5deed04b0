package policy

// Shelf keeps policies by their text, for those who read the same log more than once.
// Invariant: nobody changes a Policy that was read, so that all can share it. A nil Shelf
// keeps none. It is not safe for concurrent use.
type Shelf map[string]*Policy

// Reread reads a stored policy, and takes it from the shelf if it is there.
func (s Shelf) Reread(data []byte) (*Policy, error) {
	if p := s[string(data)]; p != nil {
		return p, nil
	}
	p, err := Reread(data)
	if err == nil && s != nil {
		s[string(data)] = p
	}
	return p, err
}
