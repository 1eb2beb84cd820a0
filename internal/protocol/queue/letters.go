package queue

const (
	// DefaultLetterTopic gets the dead letters of share groups that have no dead letter topic, or whose topic refuses them.
	// All groups share it, so its letters only refer to their records.
	DefaultLetterTopic = "_klamm_dead_letters"
	// HeaderTimestamp is the header of such a letter with its record's timestamp. It tells the record from one that has the
	// same offset later, in a new topic of that name or after a failover.
	HeaderTimestamp = "__dlq.errors.klamm.timestamp"
)

// SettlerID returns the transactional id with which a queue's dead jobs are retried or discarded. The group of that name has
// the progress.
func SettlerID(name string) string { return name + ".klamm-dead-jobs" }
