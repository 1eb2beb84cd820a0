// Package slowdisk has what brokers, the controller and clients share about disks that are far slower than their peers.
//
// Brokers send a [Report] with their heartbeats, and the controller answers with a [List]. Neither is stored.
package slowdisk

import (
	"slices"
	"time"
)

// KeyEnable is the cluster-wide config that lets the controller set slow disks aside.
const KeyEnable = "klamm.slow.disk.set.aside.enable"

// Report is what a broker says about disks in a heartbeat.
type Report struct {
	Samples []Sample `json:"samples,omitempty"`
	// Known is the last list that the broker got. A new controller continues from it.
	Known List `json:"known,omitempty"`
}

// Sample describes the commits of one log directory since its last sample. There was at least one.
type Sample struct {
	Dir  [16]byte `json:"dir"`
	Path string   `json:"path"`

	Span      time.Duration `json:"span_ns"`
	Bytes     int64         `json:"bytes"` // that were appended
	Commits   int64         `json:"commits"`
	Latency   time.Duration `json:"latency_ns"`   // the mean of the commits
	Saturated time.Duration `json:"saturated_ns"` // the part of Span in which the disk held producers up
	// Starvation is the factor by which the process lacked the processor, or 1. That makes a disk look slower than it is.
	Starvation float64 `json:"starvation"`
}

// Disk is a log directory that is set aside, or was recently.
type Disk struct {
	Broker int32    `json:"broker"`
	Epoch  int64    `json:"epoch"` // of the broker
	Dir    [16]byte `json:"dir"`
	Path   string   `json:"path"`

	Aside bool `json:"aside"` // false once it may return
	Times int  `json:"times"` // how often it was set aside recently

	// Latency is that of its commits when it was set aside, and PeerLatency that of its peers' commits.
	Latency     time.Duration `json:"latency_ns"`
	PeerLatency time.Duration `json:"peer_latency_ns"`
}

// List is the controller's view of all slow disks. It is shared, and never changed in place.
type List []Disk

// Aside returns the disks that are set aside now.
func (l List) Aside() List {
	return slices.DeleteFunc(slices.Clone(l), func(d Disk) bool { return !d.Aside })
}

// Names reports whether the list has a disk of a broker.
func (l List) Names(broker int32) bool {
	return slices.ContainsFunc(l, func(d Disk) bool { return d.Broker == broker })
}
