package bundle

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// signedCopies is the number of further names under which a module is signed. A host can return
// to the live patch that many times within one boot.
const signedCopies = 7

// ModuleSigner identifies the certificate that a kernel must trust to accept a signed module.
type ModuleSigner struct {
	Subject string `json:"subject"`
	// KeyID ends the key's description in /proc/keys: the certificate's subject key identifier,
	// or else its serial number, in hex. Bundles of earlier releases have none.
	KeyID string `json:"key_id,omitempty"`
}

// signerNote matches the note that names the signer, in the wording of any release. It is a note
// because released agents refuse a manifest with a field that they do not know.
var signerNote = lazy.Regexp(`(?s)^the (?:kernel module|module itself) is signed by (.*?)(?: \(key ID ([0-9a-f]+)\))?, for kernels that trust (?:this|that) certificate$`)

// ModuleSigner returns who signed the module for the kernel, and whether it is signed at all.
func (m Manifest) ModuleSigner() (s ModuleSigner, signed bool) {
	for _, note := range m.Evidence.Notes {
		if match := signerNote().FindStringSubmatch(note); match != nil {
			return ModuleSigner{Subject: match[1], KeyID: match[2]}, true
		}
	}
	return ModuleSigner{}, len(m.Signatures) > 0
}

// SignModule returns the module with a signature by s in place of any earlier one, and records
// the signer and the signatures of the module's copies. sign appends a signature to its argument.
func (m *Manifest) SignModule(module []byte, s ModuleSigner, sign func([]byte) ([]byte, error)) ([]byte, error) {
	if content, _, err := kernel.Signature(module); err == nil {
		module = content
	}
	note := fmt.Sprintf("the kernel module is signed by %s (key ID %s), for kernels that trust this certificate", s.Subject, s.KeyID)
	m.Evidence.Notes = append(slices.DeleteFunc(slices.Clone(m.Evidence.Notes), signerNote().MatchString), note)
	m.Signatures = nil
	if err := m.SignCopies(module, signedCopies, sign); err != nil {
		return nil, err
	}
	return sign(module)
}
