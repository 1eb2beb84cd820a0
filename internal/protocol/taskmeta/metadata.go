// Package taskmeta reads and writes the metadata that the tasks of a streams application commit with their offsets.
//
// The format is Java's: a version (1 byte), the partition's time (8), the number of entries (4), and for each entry the length of
// its name (4), its name and its value (8). All of it is in base64. Java and older releases ignore entries that they do not know.
package taskmeta

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
)

const (
	version = 2
	// maxBytes is the default of offset.metadata.max.bytes, before base64.
	maxBytes    = 4096 / 4 * 3
	headerBytes = 13
	// entryBytes is the size of an entry without its name.
	entryBytes = 12
)

// NoTime is the time of a partition from which nothing was processed.
const NoTime = -1

// Metadata is the metadata of one offset.
type Metadata struct {
	// Time is how far the partition's event time has advanced, in ms since 1970, or NoTime.
	Time    int64
	Entries []Entry
}

// Entry is a named number.
type Entry struct {
	Name  string
	Value int64
}

// Parse reports false for text that no task has written, such as the empty metadata after a reset.
func Parse(text string) (m Metadata, ok bool) {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) < 9 || b[0] < 1 || b[0] > version {
		return Metadata{Time: NoTime}, false
	}

	m.Time = max(int64(binary.BigEndian.Uint64(b[1:])), NoTime)
	b = b[min(headerBytes, len(b)):]
	for len(b) >= entryBytes {
		n := int64(binary.BigEndian.Uint32(b))
		if n > int64(len(b)-entryBytes) {
			break
		}

		m.Add(string(b[4:4+n]), int64(binary.BigEndian.Uint64(b[4+n:])))
		b = b[entryBytes+n:]
	}

	return m, true
}

// Get returns the value of an entry, and whether it exists.
func (m *Metadata) Get(name string) (int64, bool) {
	for _, name := range [...]string{name, shortName(name)} {
		if i := slices.IndexFunc(m.Entries, func(e Entry) bool { return e.Name == name }); i >= 0 {
			return m.Entries[i].Value, true
		}
	}
	return 0, false
}

// shortName returns the name that a clock's entry has if the task has too many for their own names. Other names stay.
func shortName(name string) string {
	if !strings.HasPrefix(name, ClockPrefix) {
		return name
	}
	return string(binary.BigEndian.AppendUint32([]byte{'k'}, crc32.ChecksumIEEE([]byte(name))))
}

// Add adds an entry that a task needs to be right.
func (m *Metadata) Add(name string, value int64) { m.Entries = append(m.Entries, Entry{name, value}) }

// AddIfRoom adds an entry that only serves a check, unless the brokers would then refuse the offset.
func (m *Metadata) AddIfRoom(name string, value int64) {
	if m.size()+entryBytes+len(name) <= maxBytes {
		m.Add(name, value)
	}
}

// Encode returns the text to commit.
func (m *Metadata) Encode() string {
	size := m.size()
	b := append(make([]byte, 0, size), version)
	b = binary.BigEndian.AppendUint64(b, uint64(m.Time))
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Entries)))
	for _, e := range m.Entries {
		if size > maxBytes {
			e.Name = shortName(e.Name)
		}

		b = binary.BigEndian.AppendUint32(b, uint32(len(e.Name)))
		b = append(b, e.Name...)
		b = binary.BigEndian.AppendUint64(b, uint64(e.Value))
	}

	return base64.StdEncoding.EncodeToString(b)
}

func (m *Metadata) size() int {
	size := headerBytes
	for _, e := range m.Entries {
		size += entryBytes + len(e.Name)
	}

	return size
}
