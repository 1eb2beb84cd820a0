//go:build linux

package main

import "fmt"

// These are the same at every size.
const (
	nodes             = 5
	replicationFactor = 3
	// busyTopics hold most of the bytes, producers and aborted transactions. They grow with the size, whereas the other
	// topics become more numerous. So a cost that depends on the history of one partition shows, and so does one that
	// depends on the number of partitions.
	busyTopics = 5
)

// size is the size of a cluster, in percent of the full size.
type size int64

// String returns the size as it appears in the names of checks and directories.
func (s size) String() string { return fmt.Sprintf("%d%%", int64(s)) }

// topics returns the number of topics, including the busy ones. Each has one partition.
func (s size) topics() int64 { return s.of(5_000) }

func (s size) replicas() int64 { return s.topics() * replicationFactor }

func (s size) groups() int64 { return s.of(5_000) }

// offsets returns the number of committed offsets of all groups.
func (s size) offsets() int64 { return s.groups() * s.offsetsPerGroup() }

// offsetsPerGroup is the same at all sizes that have enough topics.
func (s size) offsetsPerGroup() int64 { return min(200, s.topics()-busyTopics) }

// transactions returns the number of aborted transactions in all topics, not counting copies. Each has a producer of its own.
func (s size) transactions() int64 { return s.of(1_000_000) }

// segments returns the number of segments in all topics, not counting copies.
func (s size) segments() int64 { return s.of(20_000) }

func (s size) connections() int64 { return s.of(5_000) }

func (s size) of(full int64) int64 { return full * int64(s) / 100 }
