// Package released tests the two promises to users of a release: its interfaces keep working, and its data opens whole.
//
// testdata/interfaces.txt lists what has been released, and testdata/data has the data that each release wrote. To add a release,
// enter its commit in data_test.go, build it and run:
//
//	go test ./internal/testing/released -record VERSION -klamm BINARY -source CHECKOUT
//
// A new kind of stored data gets a file of tests with a recording of its own. Recorded data has to open for years, so
// nothing in it may expire or fall due, and it has no absolute paths. Until its first release is recorded, such a test
// opens what the present version writes.
//
// The way back needs the last release's binary:
//
//	go test ./internal/testing/released -run Rollbacks -last BINARY
package released
