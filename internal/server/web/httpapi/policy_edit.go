package httpapi

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// Revision identifies the text of a stored policy. It is "" for one that is not stored.
func Revision(p api.StoredPolicy) string {
	if p.Policy == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(p.Policy))
	return hex.EncodeToString(sum[:])
}

// EditConflict means that a stored policy is not the one that an edit began with.
type EditConflict struct {
	// Current is empty if the policy was deleted.
	Current api.StoredPolicy
}

func (EditConflict) Error() string { return "the stored policy has changed since it was read" }

// ApplyPolicy stores a policy under its name, if what is stored there still has the given revision.
func (o *API) ApplyPolicy(r *http.Request, who audit.Actor, name, text, revision string) (api.AppliedPolicy, error) {
	o.editing.Lock()
	defer o.editing.Unlock()
	current, err := o.policyNamed(r, name)
	if err != nil && !isNotFound(err) {
		return api.AppliedPolicy{}, err
	}
	if Revision(current) != revision {
		return api.AppliedPolicy{}, EditConflict{current}
	}
	return o.storePolicy(r, who, api.ApplyPolicyRequest{Policy: text})
}

// applyPolicy replaces whatever is stored.
func (o *API) applyPolicy(r *http.Request, who audit.Actor, req api.ApplyPolicyRequest) (api.AppliedPolicy, error) {
	o.editing.Lock()
	defer o.editing.Unlock()
	return o.storePolicy(r, who, req)
}
