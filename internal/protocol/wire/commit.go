package wire

import "unsafe"

// CommitReader reads OffsetCommit requests, one after another, and uses its memory again for each.
type CommitReader struct {
	// Request is what Read has read. It is valid until the next call of a method, and its strings alias the body.
	Request OffsetCommitRequest

	partitions []OffsetCommitRequestOffsetCommitRequestPartition // of all topics
	strings    []string                                          // that the partitions point to
}

// Lines of namesOffsetCommitRequest that this file reads itself.
const (
	commitGroupID = 1 + iota
	commitGeneration
	commitMemberID
	commitInstanceID
	commitRetention
	commitTopics
	commitTopicName
	commitTopicID
	commitPartitions
)

// mostCommitted is for how many partitions a CommitReader keeps memory.
const mostCommitted = 256

// Read reads the body of a request of any version.
func (r *CommitReader) Read(body []byte, version int16) error {
	m, topics := &r.Request, r.Request.Topics[:0]
	m.Default()
	r.partitions = r.partitions[:0]
	d := NewDecoder(body)
	d.present = r.strings
	lo, hi := m.Versions()
	if !d.open(namesOffsetCommitRequest, version, lo, hi, version >= 8) {
		return d.Err()
	}
	d.field = commitGroupID
	m.GroupId = d.Str()
	if version >= 1 {
		d.field = commitGeneration
		m.GenerationIdOrMemberEpoch = d.Int32()
		d.field = commitMemberID
		m.MemberId = d.Str()
	}
	if version >= 7 {
		d.field = commitInstanceID
		m.GroupInstanceId = d.NullStr(true)
	}
	if version >= 2 && version <= 4 {
		d.field = commitRetention
		m.RetentionTimeMs = d.Int64()
	}
	d.field = commitTopics
	least := 6
	switch {
	case version >= 10:
		least = 18
	case d.flex:
		least = 3
	}
	for n := d.array(least, unsafe.Sizeof(OffsetCommitRequestOffsetCommitRequestTopic{}), false); n > 0 && d.err == nil; n-- {
		topics = append(topics, r.topic(&d, version))
	}
	if m.Topics = topics; d.flex {
		m.Tags = d.unknownTags(0)
	}
	if len(d.present) == 0 && len(r.partitions) <= mostCommitted { // the next request may need as many, and one is to be left
		r.strings = make([]string, len(r.partitions)+2)
	}
	return d.Err()
}

func (r *CommitReader) topic(d *Decoder, version int16) (t OffsetCommitRequestOffsetCommitRequestTopic) {
	if version >= 10 {
		d.field = commitTopicID
		t.TopicId = d.UUID()
	} else {
		d.field = commitTopicName
		t.Name = d.Str()
	}
	d.field = commitPartitions
	least := 14
	switch {
	case version >= 6:
		least = 18
	case version == 1:
		least = 22
	}
	from := len(r.partitions)
	for n := d.array(least, unsafe.Sizeof(OffsetCommitRequestOffsetCommitRequestPartition{}), false); n > 0 && d.err == nil; n-- {
		r.partitions = append(r.partitions, OffsetCommitRequestOffsetCommitRequestPartition{})
		r.partitions[len(r.partitions)-1].decode(d, version)
	}
	t.Partitions = r.partitions[from:len(r.partitions):len(r.partitions)]
	if d.flex {
		t.Tags = d.unknownTags(commitTopics)
	}
	return t
}

// Release drops all references to the request.
func (r *CommitReader) Release() {
	if cap(r.partitions) > mostCommitted || cap(r.Request.Topics) > mostCommitted {
		*r = CommitReader{}
		return
	}
	clear(r.Request.Topics)
	clear(r.partitions)
	clear(r.strings)
	r.Request = OffsetCommitRequest{Topics: r.Request.Topics[:0]}
}
