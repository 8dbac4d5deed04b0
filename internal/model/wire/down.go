package wire

import "fmt"

// Down says that a host was healthy before an order, and still fails its health checks after all that the agent can do.
type Down struct {
	// Nonce and Generation are those of the order. That of a live patch has no nonce.
	Nonce      string `json:"nonce,omitempty" since:"2"`
	Generation uint64 `json:"generation,omitempty" since:"2"`
	// Symptom is what fails, such as a unit.
	Symptom string `json:"symptom,omitempty" since:"2"`
	// Undo is "" if the agent has no way to undo the order.
	Undo UndoResult `json:"undo,omitempty" since:"2"`
}

// UndoResult is what came of the agent's attempt to undo an order.
type UndoResult string

// The values of UndoResult.
const (
	UndoDidNotHelp UndoResult = "did-not-help"
	UndoFailed     UndoResult = "failed"
)

// MaxSymptom limits Down.Symptom, in bytes.
const MaxSymptom = 300

// String describes the symptom and the undo.
func (d Down) String() string {
	switch d.Undo {
	case UndoDidNotHelp:
		return d.Symptom + "; undoing the change did not help"
	case UndoFailed:
		return d.Symptom + "; the change could not be undone"
	}
	return d.Symptom
}

func (d *Down) bound() error {
	if d.Symptom, d.Undo = Line(d.Symptom, MaxSymptom), UndoResult(Line(string(d.Undo), maxID)); checkName(d.Nonce, maxNonce) != nil {
		return fmt.Errorf("down: invalid nonce %.80q", d.Nonce)
	}
	return nil
}
