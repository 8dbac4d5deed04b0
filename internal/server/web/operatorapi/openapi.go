package operatorapi

import (
	"encoding/json"
	"net/http"
	"sync"

	"github.com/goccy/go-yaml"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/web/httpjson"
)

// openAPIJSON converts the document when it is first requested.
var openAPIJSON = sync.OnceValues(func() ([]byte, error) { return yaml.YAMLToJSON([]byte(api.OpenAPI)) })

func (o *API) openAPI(w http.ResponseWriter, _ *http.Request) {
	document, err := openAPIJSON()
	httpjson.Respond(patient{w, o.Patience}, o.log, json.RawMessage(document), err)
}
