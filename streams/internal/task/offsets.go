package task

import (
	"encoding/base64"
	"encoding/binary"
)

// metadataFormat is the first byte of the metadata of a committed offset. The rest is Java's too: the partition's time (8 bytes),
// the number of clocks (4), and for each its name's length (4), its name and its time (8). All of it is in base64.
const metadataFormat = 2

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
	b = binary.BigEndian.AppendUint32(b, uint32(len(t.clocks)))
	for _, c := range t.clocks {
		b = binary.BigEndian.AppendUint32(b, uint32(len(clockPrefix)+len(c.name)))
		b = binary.BigEndian.AppendUint64(append(append(b, clockPrefix...), c.name...), uint64(c.Now))
	}
	return Offset{in.Position, base64.StdEncoding.EncodeToString(b)}
}

// Resume continues an input at a committed offset. It ignores metadata that it cannot read, such as what a reset writes.
func (t *Task) Resume(in *Input, o Offset) {
	in.Position = o.Offset
	b, err := base64.StdEncoding.DecodeString(o.Metadata)
	if err != nil || len(b) < 9 || b[0] < 1 || b[0] > metadataFormat {
		return
	}
	in.time = max(int64(binary.BigEndian.Uint64(b[1:])), NoTime)
	t.streamTime = max(t.streamTime, in.time)
	times := map[string]int64{}
	for b = b[min(13, len(b)):]; len(b) >= 12; {
		n := int64(binary.BigEndian.Uint32(b))
		if n > int64(len(b)-12) {
			break
		}
		times[string(b[4:4+n])], b = int64(binary.BigEndian.Uint64(b[4+n:])), b[12+n:]
	}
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
