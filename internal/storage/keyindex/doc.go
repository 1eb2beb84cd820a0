// Package keyindex finds the records of some keys in a log. For each segment, Bloom filters say which runs of records may
// have a key, so a search reads little besides the records that it returns. What has no filters yet is scanned backwards.
//
// The filters only choose what is read. Every record comes from commitlog.Log.Read, so a search never returns one that a
// consumer would not get. DESIGN.md has the reasons, and docs/reference/format/segments.md the file.
package keyindex
