package evidence

import (
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// sightings says which of the last looks have found each symptom. Its keys are those of keyOf.
type sightings map[verdict.Symptom]verdict.Sightings

// keyOf returns what identifies a symptom from one look to the next. A service can fail in several ways.
func keyOf(s verdict.Symptom) verdict.Symptom {
	if s.Unit != "" && s.Code.Unhealthy() {
		s.Code = verdict.UnitFailed
	}
	return s
}

func (s sightings) of(symptom verdict.Symptom) verdict.Sightings { return s[keyOf(symptom)] }

// after returns the sightings after one more look. A trouble without any, as after the agent's start, is taken as recent.
func (s sightings) after(troubles []converge.Trouble, found []verdict.Observation) sightings {
	next, once := sightings{}, verdict.Sightings(0).Add(true)
	for _, t := range troubles {
		next[keyOf(t.Fault.Symptom)] = once.Add(false)
	}
	for key, before := range s {
		next[key] = before.Add(false)
		if next[key] == 0 {
			delete(next, key)
		}
	}
	for _, o := range found {
		next[keyOf(o.Symptom)] |= once
	}
	return next
}
