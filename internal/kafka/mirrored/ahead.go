package mirrored

import "fmt"

// AheadError says that a failover has left the state of an exactly-once application ahead of its offsets. A mirror copies
// changelogs at once, and the offsets of groups seconds later.
type AheadError struct {
	// Application is the application's id.
	Application string
	// Topic and Partition are the changelog's.
	Topic     string
	Partition int32
}

// Reason is Error without the remedy.
func (e *AheadError) Reason() string {
	return fmt.Sprintf("a failover has left partition %d of changelog %s ahead of the committed offsets, "+
		"so some records would count twice", e.Partition, e.Topic)
}

// Error names the changelog and the remedies.
func (e *AheadError) Error() string {
	return fmt.Sprintf("%s; to compute the state again from the input, run: klamm streams reset %s; "+
		"to continue all the same, run: klamm streams accept-failover %[2]s", e.Reason(), e.Application)
}
