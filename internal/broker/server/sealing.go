package server

// TLS writes each record of 16 KiB with a call of its own, which costs as much as encrypting it. So a sender collects the
// encrypted records, and sends them together.

const (
	// mostSealed is the memory for the records of one write, if a reply is long and the budget has room.
	mostSealed = 256 << 10
	// sealedSlack is the part of that memory that is left for the records' headers and tags. If they need more, it grows.
	sealedSlack = 16 << 10
)

// sealing is the TLS records that a sender is collecting.
type sealing struct {
	memory *buffer // nil if there are none
	plain  int     // how many bytes of replies they have
	pieces [1][]byte
}

// room returns how many more bytes of replies the records may have.
func (s *sealing) room() int { return len(s.memory.b) - sealedSlack - s.plain }

// writeSealed sends the pieces through TLS. If more follow, the last ones may wait for those.
func (o *sender) writeSealed(more bool) error {
	s := &o.sealing
	for _, piece := range o.iov {
		for len(piece) > 0 {
			if s.memory == nil {
				o.collect(more || len(piece) > gathered || o.sent > 0)
			}

			n, err := o.c.nc.Write(piece[:min(len(piece), s.room())])
			piece, s.plain = piece[n:], s.plain+n

			if err == nil && s.room() == 0 {
				err = o.sendSealed()
			}
			if err != nil {
				return err
			}
		}
	}

	if more || s.memory == nil {
		return nil
	}
	return o.sendSealed()
}

// collect has TLS append its records to memory. A client that does not read keeps that memory, so only the smaller size, like
// the sender's other buffer, does not count in the budget.
func (o *sender) collect(isLong bool) {
	budget, size := o.c.s.budget, gathered
	if isLong && !budget.short() {
		size = mostSealed
		budget.hold(size)
	}
	o.sealing.memory = budget.take(classOf(size))

	under := o.c.under
	if !under.writing.TryLock() {
		o.stall() // the reader is writing, perhaps to a client that does not read
		under.writing.Lock()
	}
	defer under.writing.Unlock()

	under.sealed = o.sealing.memory.b[:0]
}

// sendSealed sends the records that were collected.
func (o *sender) sendSealed() error {
	s, under := &o.sealing, o.c.under
	defer o.dropSealed()

	under.writing.Lock()
	defer under.writing.Unlock()
	s.pieces[0], under.sealed = under.sealed, nil

	before := o.sent
	err := o.writeAll(under.Conn, under.raw, s.pieces[:], false)
	o.sent = min(o.sent, before+int64(s.plain)) // TLS's own bytes do not count
	return err
}

// dropSealed forgets the records that were collected, if there are any, and gives their memory back.
func (o *sender) dropSealed() {
	memory := o.sealing.memory
	if memory == nil {
		return
	}

	// After sendSealed, the reader may hold the lock while it waits for the client. Before, it only holds it to append.
	if isSent := o.sealing.pieces[0] != nil; !isSent {
		under := o.c.under
		under.writing.Lock()
		under.sealed = nil
		under.writing.Unlock()
	}

	budget := o.c.s.budget
	if len(memory.b) == mostSealed {
		budget.release(mostSealed)
	}
	budget.pools[memory.class].Put(memory)
	o.sealing = sealing{}
}
