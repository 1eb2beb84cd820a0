package session

// Status is the result of a statement that returns no rows.
type Status struct {
	// CommandID names a change of the catalog, such as stream/`ORDERS`/create, and Sequence is its number.
	// CommandID is empty for other statements.
	CommandID string
	Sequence  int64
	Message   string
	// QueryID is the persistent query that it has started, if any.
	QueryID string
	// Cascaded says that DROP has also dropped views that it did not name. Message lists them.
	Cascaded bool
	// Rows counts the rows that INSERT has written.
	Rows     int
	Warnings []string
}

// IsResult implements engine.Result.
func (*Status) IsResult() {}
