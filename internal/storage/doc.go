// Package storage is the layer of logs on disk and objects in a store.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - disk: file systems behind one interface: the real one, one in memory that crashes, tears and fills up, and a
//     plain one in memory (disk.go)
//   - iosched: when a device gets the I/O that no acknowledgement waits for (doc.go, machine.go)
//   - wal: a write-ahead log that many files share, so that one fsync is enough for all (wal.go)
//   - offheap: memory that the garbage collector does not count, for caches and direct writes (offheap.go)
//   - commitlog: one partition's log on disk: append, read, flush, retention, compaction, recovery (DESIGN.md,
//     log.go, dir.go)
//   - commitlog/journal, commitlog/walbinding, commitlog/space, commitlog/stray: what a log directory has beside its logs: their
//     state for the next start, its write-ahead log, its free space, and the partitions that are set aside
//   - commitlog/producer, commitlog/leaderepoch, commitlog/compaction: the rules for a log's producers, its leader epochs, and the
//     records that a cleaner keeps
//   - commitlog/indexfile, commitlog/summaryfile: the cache files of segments
//   - commitlog/layout, commitlog/framing: the names and the encoding that those files share
//   - keyindex: finds the records of a key in a log, with Bloom filters in a cache file beside each segment
//     (DESIGN.md, search.go)
//   - s3: one bucket through minio-go, for tiered storage
//     and the S3 sink (client.go, object.go)
//   - objectstore: the objects of tiered storage behind one interface: in S3, in a directory or in memory; its keys,
//     and a check of credentials and permissions (store.go)
//   - objectstore/azure, objectstore/google: the stores of those clouds, which only the command links
package storage
