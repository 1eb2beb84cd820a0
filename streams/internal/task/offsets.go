package task

import (
	"encoding/base64"
	"encoding/binary"
)

// metadataFormat is the first byte of the metadata of a committed offset. The rest is Java's too: the partition's time (8 bytes),
// the number of entries (4), and for each its name's length (4), its name and its value (8). All of it is in base64. The entries are
// the task's clocks and the formats of its stores.
const metadataFormat = 2

// maxMetadataBytes is the default of offset.metadata.max.bytes, before base64. Formats that do not fit are left out.
const maxMetadataBytes = 4096 / 4 * 3

// clockPrefix keeps the names of clocks apart from the entries of Java's operators.
const clockPrefix = "klamm."

// Offset is the progress of an input, as the group stores it.
type Offset struct {
	Offset   int64
	Metadata string
}

// Changed reports whether the task has anything to commit.
func (t *Task) Changed() bool { return t.changed }

// Touch notes a change that no input record has caused.
func (t *Task) Touch() { t.changed = true }

// Committed notes that Offset was committed for all inputs.
func (t *Task) Committed() { t.changed = false }

// Offset returns what to commit for an input.
func (t *Task) Offset(in *Input) Offset {
	b := binary.BigEndian.AppendUint64([]byte{metadataFormat}, uint64(in.time))
	countAt, count := len(b), len(t.clocks)
	b = append(b, 0, 0, 0, 0)
	for _, c := range t.clocks {
		b = appendEntry(b, clockPrefix+c.name, c.Now)
	}
	for _, s := range t.Env.Topology.Subtopologies[t.ID.Subtopology].Stores {
		if longer := appendEntry(b, formatPrefix+s.Name+":"+s.Format, 0); len(longer) <= maxMetadataBytes {
			b, count = longer, count+1
		}
	}
	binary.BigEndian.PutUint32(b[countAt:], uint32(count))
	return Offset{in.Position, base64.StdEncoding.EncodeToString(b)}
}

func appendEntry(b []byte, name string, value int64) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(name)))
	return binary.BigEndian.AppendUint64(append(b, name...), uint64(value))
}

// parseMetadata returns the partition's time and the entries, and reports whether the metadata has a known format.
func parseMetadata(metadata string) (partitionTime int64, entries map[string]int64, ok bool) {
	b, err := base64.StdEncoding.DecodeString(metadata)
	if err != nil || len(b) < 9 || b[0] < 1 || b[0] > metadataFormat {
		return 0, nil, false
	}
	partitionTime, entries = int64(binary.BigEndian.Uint64(b[1:])), map[string]int64{}
	for b = b[min(13, len(b)):]; len(b) >= 12; {
		n := int64(binary.BigEndian.Uint32(b))
		if n > int64(len(b)-12) {
			break
		}
		entries[string(b[4:4+n])], b = int64(binary.BigEndian.Uint64(b[4+n:])), b[12+n:]
	}
	return partitionTime, entries, true
}

// Resume continues an input at a committed offset. It ignores metadata that it cannot read, such as what a reset writes.
func (t *Task) Resume(in *Input, o Offset) {
	in.Position = o.Offset
	partitionTime, times, ok := parseMetadata(o.Metadata)
	if !ok {
		return
	}
	in.time = max(partitionTime, NoTime)
	t.streamTime = max(t.streamTime, in.time)
	for _, c := range t.clocks {
		now, ok := times[clockPrefix+c.name]
		if !ok && c.kind == EventTime {
			// Java wrote the offset. It emits final results only once a second, and notes under the store's name how far it has
			// got. Its other operators have emitted what had closed by the partition's time.
			now = in.time
			if emitted, ok := times[c.name]; ok {
				now = emitted + c.CloseDelay
			}
		}
		if ok || c.kind == EventTime {
			c.Now = max(c.Now, now)
		}
		if c.kind == EventTime && t.usesWatermarks {
			t.watermark = max(t.watermark, c.Now)
		}
	}
}
