package policy

// Outline reads a stored policy without the checks for a new one, which may have become stricter
// since it was stored. The result describes the policy, and must not be run.
func Outline(data []byte) (*Policy, error) {
	d, _, err := readDocument(data)
	if err != nil {
		return nil, located(err)
	}
	p, err := d.newPolicy()
	if p == nil {
		return nil, located(err)
	}
	return p, nil
}
