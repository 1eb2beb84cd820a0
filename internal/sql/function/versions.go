package function

// Versions has the version of each operation whose results or errors have changed since views exist. All others have version 1.
//
// An operation is a function by its name in upper case, an operator such as "+" or "LIKE", or a cast such as "CAST AS DATE".
// A materialized view takes a row back by computing it again, so it stops if an operation that it uses has another version
// than the one that built its state.
//
// Two changes have no version, because they stop only the views that they concern. Package incremental looks for a NaN in an
// older order. And if a value has become an error, taking its row back contradicts the state.
type Versions map[string]int

// CurrentVersions returns the versions of this release. A test in package sql fails if a result changes without an entry here.
func CurrentVersions() Versions { return Versions{} }

// Of returns the version of an operation.
func (v Versions) Of(operation string) int { return max(v[operation], 1) }
