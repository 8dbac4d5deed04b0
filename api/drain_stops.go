package api

// DrainStop is what one of a host's drain hooks stops and leaves stopped.
type DrainStop struct {
	// Hook is the name of the file in drain.d.
	Hook string `json:"hook,omitempty"`
	// Units are unit names, or patterns with the wildcard *.
	Units []string `json:"units,omitempty"`
	// Ports are the TCP ports that close, in decimal.
	Ports []string `json:"ports,omitempty"`
}
