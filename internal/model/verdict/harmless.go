package verdict

// Test is a kind of test that disturbs no service. One that follows an update takes the place of a second outage.
type Test string

// The values of Test.
const (
	ConfigTest Test = "config" // the service's configuration test
	LinkTest   Test = "link"   // its programs find all their libraries and symbols
)

// String names the test. A later release may report another kind.
func (t Test) String() string {
	switch t {
	case ConfigTest:
		return "configuration test"
	case LinkTest:
		return "link test"
	}
	return "own test"
}

// testProof gives the proof of a symptom that has shown once, together with a failed test.
func (e Evidence) testProof() string {
	if e.Symptom.Code == ConfigFails && e.Test == ConfigTest {
		return e.Symptom.String() + " with the update, and passed it without the update"
	}
	return e.Symptom.String() + " with the update, and not without it, and its " + e.Test.String() + " failed only with the update"
}
