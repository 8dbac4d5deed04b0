package api

import _ "embed" // for OpenAPI

// PathOpenAPI serves [OpenAPI] as JSON. It needs no key.
const PathOpenAPI = "/v1/openapi.json"

// OpenAPI is the OpenAPI 3 document of the API, in YAML.
//
//go:embed openapi.yaml
var OpenAPI string
