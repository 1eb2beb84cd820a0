package iosched

import (
	"sync"
	"time"
)

// Devices has the scheduler of each device. The zero value is ready to use, and safe for concurrent use.
type Devices struct {
	mu     sync.Mutex
	byName map[string]*Device
}

// Get returns the scheduler of the device with that name.
func (ds *Devices) Get(name string) *Device {
	ds.mu.Lock()
	defer ds.mu.Unlock()

	if ds.byName == nil {
		ds.byName = map[string]*Device{}
	}
	if ds.byName[name] == nil {
		ds.byName[name] = NewDevice()
	}
	return ds.byName[name]
}

// Device schedules the I/O of one device. It is safe for concurrent use, has no goroutine, and allocates nothing once it has seen
// as many callers at a time.
type Device struct {
	began time.Time

	mu      sync.Mutex
	machine machine
	spare   []*request
	stats   Stats
}

// Stats describe a device's scheduler.
type Stats struct {
	// Saturated is how long the device has held producers up: commits have queued, or syncs have stayed Overdue.
	Saturated time.Duration
	// Bytes is what each class was granted, and Waited how long its requests have waited for that.
	Bytes  [classes]int64
	Waited [classes]time.Duration
	// Window is how many bytes the background may have in flight now.
	Window int64
}

// NewDevice returns the scheduler of a device about which nothing is known yet.
func NewDevice() *Device { return &Device{began: time.Now(), machine: newMachine()} }

// Grant allows its holder to send bytes to the device.
type Grant struct {
	// Bytes is how many. It is what was wanted, or a smaller multiple of MinStep.
	Bytes int64

	device *Device
	class  Class
	held   bool
	at     time.Duration
}

// Acquire waits until up to want bytes may go to the device. The caller does its I/O, waits until the device has completed
// it, and calls Done.
//
// Until then it must not acquire again, nor wait for a lock whose holder may: that request could be waiting for this grant.
func (d *Device) Acquire(class Class, want int64) Grant {
	return d.Stream(class).Next(want)
}

// Stream returns an empty grant, for work that calls Next in a loop and Done at its end.
func (d *Device) Stream(class Class) Grant { return Grant{device: d, class: class} }

// Next is Done and Acquire at once. Between those two, the class would have no request waiting, and so would lose every other
// turn whatever its weight.
func (g Grant) Next(want int64) Grant {
	d, class := g.device, g.class
	if class == Foreground {
		return Grant{Bytes: want}
	}

	d.mu.Lock()
	asked := time.Since(d.began)
	if g.held {
		d.machine.done(asked, class, g.Bytes, asked-g.at)
	}
	r := d.newRequest(class, want)
	d.machine.ask(asked, r)
	d.dispatch()
	d.mu.Unlock()

	<-r.ready

	d.mu.Lock()
	defer d.mu.Unlock()

	g = Grant{Bytes: r.granted, held: true, device: d, class: class, at: time.Since(d.began)}
	d.spare = append(d.spare, r)
	d.stats.Bytes[class] += g.Bytes
	d.stats.Waited[class] += g.at - asked
	return g
}

// Done ends a grant.
func (g Grant) Done() {
	if !g.held {
		return
	}

	d := g.device
	d.mu.Lock()
	defer d.mu.Unlock()

	now := time.Since(d.began)
	d.machine.done(now, g.class, g.Bytes, now-g.at)
	d.dispatch()
}

// Committed reports a commit that has just made bytes durable.
func (d *Device) Committed(bytes int64, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.committed(time.Since(d.began), bytes, took)
}

// Appended reports that producers have written bytes to the device's page cache, and committed them elsewhere. They still
// wait for this device whenever the file system writes their files' metadata, so its queue has to stay short.
func (d *Device) Appended(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.used(time.Since(d.began), bytes)
}

// Step returns the most that one grant has at present.
func (d *Device) Step() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return stepFor(d.machine.limit())
}

// Stats returns what the scheduler has done so far.
func (d *Device) Stats() Stats {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.machine.advance(time.Since(d.began))
	s := d.stats
	s.Saturated, s.Window = d.machine.saturated, d.machine.limit()
	return s
}

// newRequest returns a request, a used one if possible. mu is held.
func (d *Device) newRequest(class Class, want int64) *request {
	n := len(d.spare)
	if n == 0 {
		return &request{class: class, want: want, ready: make(chan struct{}, 1)}
	}

	r := d.spare[n-1]
	d.spare = d.spare[:n-1]
	r.class, r.want = class, want
	return r
}

// dispatch wakes those whose requests the machine grants. mu is held.
func (d *Device) dispatch() {
	for r := d.machine.grant(); r != nil; r = d.machine.grant() {
		r.ready <- struct{}{}
	}
}
