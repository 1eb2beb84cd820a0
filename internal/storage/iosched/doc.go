// Package iosched decides when a device gets the I/O that no acknowledgement waits for: the background.
//
// A network volume has one queue, in which a commit waits for everything that was sent before it. So priority exists only
// in front of the device. Commits go there at once. The background asks first, and only a window of its bytes is in flight
// at a time. The window shrinks when commits get slow, and grows while they do not, so nothing has to be configured.
//
// The machine (machine.go) decides, from requests, completions and the time. It has the waiting requests in queues
// (queues.go), and adapts two windows (window.go). A Device (device.go) hosts one for goroutines.
package iosched
