// Package integration has the tests of package delivery that start a cluster. Beside the tests of that package's internals,
// they would make Go compile the whole node again.
package integration
