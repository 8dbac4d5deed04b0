package httpapi

import (
	"encoding/json"
	"net/http"
	"sync"

	"github.com/goccy/go-yaml"

	"github.com/afloat-project/afloat/api"
)

// openAPIJSON converts the document when it is first requested.
var openAPIJSON = sync.OnceValues(func() ([]byte, error) { return yaml.YAMLToJSON([]byte(api.OpenAPI)) })

func (o *API) openAPI(w http.ResponseWriter, _ *http.Request) {
	document, err := openAPIJSON()
	Respond(patient{w, o.Patience}, o.log, json.RawMessage(document), err)
}
