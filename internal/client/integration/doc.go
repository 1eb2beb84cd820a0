// Package integration has the tests and examples of the packages client, groups and records that start a broker. Beside the tests
// of those packages' internals, they would make Go compile the whole node again.
package integration
