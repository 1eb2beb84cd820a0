package wire

// FetchResponseReader reads the body of a Fetch response in place, without allocating. Unlike FetchReader, it does
// not check the whole body first: call Err when Next has returned false.
type FetchResponseReader struct {
	ThrottleTimeMs int32
	ErrorCode      int16 // an error for the whole request
	SessionID      int32 // 0 without a session

	d       Decoder
	version int16
	topics  int // not yet begun
	left    int // partitions of the topic not yet returned
	name    string
	id      UUID
	part    FetchResponsePartitionData
}

// Lines of namesFetchResponse that this file reads itself.
const (
	fetchedThrottle = 1 + iota
	fetchedErrorCode
	fetchedSessionID
	fetchedTopicList
	fetchedTopic
	fetchedTopicID
	fetchedPartitions
)

// Open starts reading a body of version 7 or later.
func (r *FetchResponseReader) Open(body []byte, version int16) error {
	*r = FetchResponseReader{version: version}
	d := &r.d
	d.Reset(body)
	_, hi := (*FetchResponse)(nil).Versions()
	if !d.open(namesFetchResponse, version, 7, hi, version >= 12) {
		return d.Err()
	}
	d.field = fetchedThrottle
	r.ThrottleTimeMs = d.Int32()
	d.field = fetchedErrorCode
	r.ErrorCode = d.Int16()
	d.field = fetchedSessionID
	r.SessionID = d.Int32()
	d.field = fetchedTopicList
	r.topics = max(d.array(2, 0, false), 0)
	return d.Err()
}

// Next returns the next partition, with the name of its topic up to version 12 and its id from version 13 on. p is
// nil after the last partition and after an error. It is valid until the next call, and its records alias the body.
func (r *FetchResponseReader) Next() (topic string, id UUID, p *FetchResponsePartitionData) {
	d := &r.d
	for r.left == 0 {
		if r.topics == 0 || d.err != nil {
			return "", UUID{}, nil
		}
		r.topics--
		if r.version >= 13 {
			d.field = fetchedTopicID
			r.id = d.UUID()
		} else {
			d.field = fetchedTopic
			r.name = d.Str()
		}
		d.field = fetchedPartitions
		if r.left = max(d.array(18, 0, false), 0); r.left == 0 && d.flex && d.err == nil {
			d.skipTagsOf(fetchedTopicList)
		}
	}
	r.part.Tags, d.tags = nil, 0 // each of any number of partitions may have one of ours
	if r.part.decode(d, r.version); d.err != nil {
		return "", UUID{}, nil
	}
	if r.left--; r.left == 0 && d.flex {
		d.skipTagsOf(fetchedTopicList)
	}
	return r.name, r.id, &r.part
}

// Err returns why the body cannot be read, or nil.
func (r *FetchResponseReader) Err() error { return r.d.Err() }
