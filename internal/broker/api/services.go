package api

// ServiceHealth is the health of a service in the broker's process.
type ServiceHealth struct {
	// Name is the service's name in klamm.services, and URL where this machine reaches it.
	Name, URL string
	// Problem says why it cannot do its work, or is empty.
	Problem string
	// Unknown is set while it starts.
	Unknown bool
	// Topic is where a Connect worker keeps its connectors, or a SQL server its queries.
	Topic string `json:",omitempty"`
	// Queries are the persistent queries of a SQL server, in the form that the client reads. It may be nil.
	Queries any `json:",omitempty"`
}
