package server

// TLS writes each record of 16 KiB with a call of its own, which costs as much as encrypting it. So a sender collects the
// encrypted records, and sends them together.

const (
	// mostSealed is how many bytes of replies are encrypted for one write.
	mostSealed = gathered
	// sealedRoom has space for them with the headers and tags of their records. Beyond it, the buffer grows.
	sealedRoom = mostSealed + 4<<10
)

// writeSealed sends the pieces through TLS.
func (o *sender) writeSealed() error {
	memory := o.c.s.seals.Get().(*[sealedRoom]byte)
	defer o.c.s.seals.Put(memory)

	for pieces := o.iov; len(pieces) > 0; {
		o.collect(memory[:0])

		n, rest, err := o.seal(pieces)
		if err := o.sendSealed(n, err); err != nil {
			return err
		}
		pieces = rest
	}
	return nil
}

// collect has TLS append its records to memory.
func (o *sender) collect(memory []byte) {
	under := o.c.under
	if !under.writing.TryLock() {
		o.stall() // the reader is writing, perhaps to a client that does not read
		under.writing.Lock()
	}
	defer under.writing.Unlock()

	under.sealed = memory
}

// seal gives TLS up to mostSealed bytes of the pieces. It returns how many they were, and the other pieces.
func (o *sender) seal(pieces [][]byte) (n int, rest [][]byte, err error) {
	for len(pieces) > 0 && n < mostSealed && err == nil {
		var written int
		written, err = o.c.nc.Write(pieces[0][:min(len(pieces[0]), mostSealed-n)])
		n += written

		if pieces[0] = pieces[0][written:]; len(pieces[0]) == 0 {
			pieces = pieces[1:]
		}
	}
	return n, pieces, err
}

// sendSealed ends the collection of the records for n bytes, and sends them unless TLS has failed.
func (o *sender) sendSealed(n int, failure error) error {
	under := o.c.under
	under.writing.Lock()
	defer under.writing.Unlock()

	o.sealed[0], under.sealed = under.sealed, nil
	defer clear(o.sealed[:])
	if failure != nil {
		return failure
	}

	before := o.sent
	err := o.writeAll(under.Conn, under.raw, o.sealed[:], false)
	o.sent = min(o.sent, before+int64(n)) // TLS's own bytes do not count
	return err
}
