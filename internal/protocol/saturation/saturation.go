// Package saturation has what brokers tell clients about disks that limit their producers, or have damaged records.
package saturation

// Dir is a log directory whose disk has held producers up for most of the last minute. The figures are of that minute.
type Dir struct {
	// Path is the log directory, or its entry in klamm.wal.dirs if that volume is the limit.
	Path string `json:"path"`
	// Saturated is the part of the time in which producers were held up, from 0 to 1.
	Saturated float64 `json:"saturated"`
	// BytesPerSecond is the rate of appends.
	BytesPerSecond int64 `json:"bytes_per_second"`
	// WrittenTwice is the part of those bytes that also went to the write-ahead log, from 0 to 1.
	WrittenTwice float64 `json:"written_twice"`
	// Synced is the part of those bytes whose fsync an acknowledgement waited for, from 0 to 1.
	Synced float64 `json:"synced"`
	// SeparateWAL says that the write-ahead log is on another volume.
	SeparateWAL bool `json:"separate_wal"`
}

// WALProblem is a volume in klamm.wal.dirs that hangs or was abandoned.
type WALProblem struct {
	Text string `json:"text"`
	// Hung says that producers are waiting for the volume.
	Hung bool `json:"hung"`
}
