// Package integration has the tests of the packages lag and grow that start a cluster. Beside the tests of those packages'
// internals, they would make Go compile the whole node again.
package integration
