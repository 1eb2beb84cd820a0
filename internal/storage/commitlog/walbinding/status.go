package walbinding

import (
	"fmt"
	"time"
)

// Abandoned returns why the write-ahead log is not in Options.VolumeDir. It returns nil if it is, or if that is not set.
func (b *Binding) Abandoned() error {
	if err := b.abandoned.Load(); err != nil {
		return *err
	}
	return nil
}

// Problem returns what an operator has to know about the volume in Options.VolumeDir, or "".
func (b *Binding) Problem() string {
	const hung = 5 * time.Second

	if err := b.Abandoned(); err != nil {
		return fmt.Sprintf("the write-ahead log is in %s, because %v", b.dir, err)
	}
	if wait := b.log.VolumeWait(); wait >= hung {
		return fmt.Sprintf("a write to the write-ahead log in %s has not ended for %s", b.opt.VolumeDir, wait.Round(time.Second))
	}
	return ""
}

// Volume returns Options.VolumeDir if the write-ahead log is there now and that is another volume, and otherwise "".
func (b *Binding) Volume() string {
	if b.Device() == b.opt.Device {
		return ""
	}
	return b.opt.VolumeDir
}

// Lost returns the id of a write-ahead log that this start or an earlier one has done without, or "". The directory's durable
// logs may lack acknowledged records then.
func (b *Binding) Lost() string {
	b.turn.Lock()
	defer b.turn.Unlock()
	return b.record.Lost
}

// ForgetLost durably resets Lost. The caller has made sure that nobody takes the logs for complete.
func (b *Binding) ForgetLost() error {
	return b.changeRecord(func(r *Record) { r.Lost = "" })
}
