//go:build linux

package main

// A job is a sum of these costs, each multiplied by how many of its things the step has to touch. They are about twice what was
// measured, so that they catch a step that touches things which it should leave alone, and no small change.
var (
	// perTopic is for listing or describing a topic once, with its replicas, settings and ACL.
	perTopic = counts{read: 512, written: 4 * kibibyte}
	// perChange is for a change to a topic's metadata, which all nodes store, and the audit log records.
	perChange = counts{read: 8 * kibibyte, written: 32 * kibibyte, requests: 4}
	// perReplica is for closing and opening a replica, and for moving its leadership away and back.
	perReplica = counts{read: 16 * kibibyte, written: 16 * kibibyte, requests: 4}

	// perMove is for the changes to the metadata that move a replica, and for the fetches that they begin and interrupt.
	perMove = counts{read: 64 * kibibyte, written: 128 * kibibyte, requests: 150}
	// perMirrored is for creating, surveying and promoting the copy of a topic.
	perMirrored = counts{read: 128 * kibibyte, written: 256 * kibibyte, requests: 80}

	// perCommit is for storing an offset in three replicas and their write-ahead logs, and in the audit log.
	perCommit = counts{read: 512, written: 3 * kibibyte}
	// perGroup is for finding a group's coordinator, and replicating one commit.
	perGroup = counts{requests: 20}
	// perOffsetLoaded is for a new coordinator that reads an offset from its log.
	perOffsetLoaded = counts{read: 200}
	// perOffsetShown is for sending an offset to a client once.
	perOffsetShown = counts{read: 48, written: 96}

	// perProducer is for storing or loading the state of a producer and its aborted transaction, in one replica.
	perProducer = counts{read: 128, written: 128}
	// perSummary is for the cache files of a segment, without its producers. They have a checksum of its first and last bytes.
	perSummary = counts{read: 16 * kibibyte, written: kibibyte}
	// perLogin is for a TLS handshake, a login and a first request.
	perLogin = counts{read: 6 * kibibyte, written: 6 * kibibyte, requests: 5}
	// perClientShown is for describing a connection once.
	perClientShown = counts{written: 2 * kibibyte}
)

func (m *model) createJob() counts { return perChange.times(m.topics()) }

// plantJob reads each replica once, because the journal is lost.
func (m *model) plantJob() counts {
	scan := counts{read: withHeadroom(m.bytes * replicationFactor)}
	return sum(scan, perReplica.times(m.replicas()), m.allSummaries(), m.allProducers())
}

// commitJob includes the checkpoints of what was planted, which nodes write by the clock.
func (m *model) commitJob() counts {
	return sum(perCommit.times(m.offsets()), perGroup.times(m.groups()), m.allSummaries(), m.allProducers())
}

// upgradeJob is a restart that may have to store all producers. An earlier release has left no files with their state, so it may
// also read each replica once.
func (m *model) upgradeJob() counts {
	return sum(m.restartJob(), m.plantJob())
}

func (m *model) connectJob() counts { return perLogin.times(m.connections()) }

// consumeJob sends one copy of the records, and names each aborted transaction and each producer about once.
// The system counts the records as read twice: for their check, and for sendfile.
func (m *model) consumeJob() counts {
	records := withHeadroom(m.bytes)
	return sum(
		counts{read: 2 * records, written: records, requests: records / (64 * kibibyte)},
		perProducer.times(2*m.transactions()),
		perOffsetShown.times(m.offsets()),
		perGroup.times(m.groups()),
	)
}

func (m *model) healthJob() counts {
	return sum(perTopic.times(2*m.topics()), perOffsetShown.times(m.offsets()))
}

// listsJob has about ten commands that list the topics, and two that need all offsets.
func (m *model) listsJob() counts {
	return sum(perTopic.times(10*m.topics()), perOffsetShown.times(2*m.offsets()), perClientShown.times(m.connections()))
}

func (m *model) metricsJob() counts {
	return sum(perTopic.times(m.replicas()), perOffsetShown.times(m.offsets()), perClientShown.times(m.connections()))
}

// consoleJob has about ten pages that list the topics, and five that need all offsets. The console runs in a node, so what it
// receives counts as read.
func (m *model) consoleJob() counts {
	sent := sum(perTopic.times(10*m.topics()), perOffsetShown.times(5*m.offsets()), perClientShown.times(m.connections()))
	return counts{read: sent.read + sent.written, written: sent.written, requests: sent.requests}
}

// killJob restarts one node. It reads no old records, and no idle producers. The node's groups move to other coordinators and
// back, and in a rolling restart it may have those of the previous node too.
func (m *model) killJob() counts {
	return sum(perReplica.times(m.replicas()/nodes), perOffsetLoaded.times(4*m.offsets()/nodes), m.healthJob())
}

func (m *model) restartJob() counts { return m.killJob().times(nodes) }

func (m *model) applyJob() counts {
	return sum(perChange.times(m.topics()), perTopic.times(4*m.topics()))
}

// backupJob reads one copy of the records, stores it, and reads it again to verify it.
func (m *model) backupJob() counts {
	stored := withHeadroom(m.storedBytes())
	return sum(counts{read: 2 * stored, written: stored}, perChange.times(m.topics()))
}

// restoreJob has each replica read its records from the store, and write them. The new cluster may then take a
// first point of its own.
func (m *model) restoreJob() counts {
	copies := withHeadroom(m.storedBytes() * (replicationFactor + 1))
	return sum(counts{read: copies, written: copies}, m.createJob(), perReplica.times(m.replicas()), m.allProducers())
}

// mirrorJob passes each record through the source, the mirror and three replicas. Small batches go through the
// write-ahead logs too.
func (m *model) mirrorJob() counts {
	records := counts{read: 5 * m.bytes, written: 7 * m.bytes}
	return sum(records.times(2), perMirrored.times(m.topics()), perCommit.times(m.offsets()), m.allProducers())
}

// drainJob copies the replicas of one node, which may include the largest topic.
func (m *model) drainJob() counts {
	// That node has three fifths of the bytes on average, and all of them at worst. Each is read for its check, for sendfile
	// and from a connection. It is written to a connection, a write-ahead log and a segment.
	moved := withHeadroom(m.storedBytes())
	return sum(counts{read: 3 * moved, written: 3 * moved}, perMove.times(m.replicas()/nodes), m.allProducers())
}

// deleteJob changes each topic up to three times, and stores a tombstone for each offset.
func (m *model) deleteJob() counts {
	return sum(perChange.times(3*m.topics()), perCommit.times(m.offsets()), perGroup.times(m.groups()))
}

func (m *model) allSummaries() counts { return perSummary.times(m.segments() * replicationFactor) }

func (m *model) allProducers() counts { return perProducer.times(m.transactions() * replicationFactor) }

// storedBytes returns the size of one copy of all records, including the groups' offsets.
func (m *model) storedBytes() int64 { return m.bytes + perOffsetLoaded.read*m.offsets() }

// withHeadroom adds a quarter to bytes that are known exactly, so that a second pass over them exceeds the bound.
func withHeadroom(bytes int64) int64 { return bytes + bytes/4 }

func sum(parts ...counts) (total counts) {
	for _, part := range parts {
		total = total.plus(part)
	}

	return total
}
