package api

// PathOpenAPI serves the OpenAPI document as JSON. It needs no key.
const PathOpenAPI = "/v1/openapi.json"
