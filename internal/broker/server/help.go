package server

// A producer wakes the consumers that wait for its records. If it has nothing else to do then, its goroutine completes
// and sends one of their replies itself: waking another thread for it would cost more than the reply. The goroutine
// never waits for that consumer. Before it would, its own connection moves to a new goroutine.

// wakeOthers wakes those whose wait the last calls have ended. They go on in goroutines of their own.
func (c *conn) wakeOthers() {
	if len(c.Woken) == 0 {
		return
	}
	for _, w := range c.Woken {
		w.Wake()
	}
	clear(c.Woken)
	c.Woken = c.Woken[:0]
}

// help does what wakeOthers does, but runs the completer of the last one itself. It reports false if the connection has
// moved to another goroutine meanwhile.
func (c *conn) help() bool {
	last := len(c.Woken) - 1
	other, ok := c.Woken[last].(*conn)
	if !ok {
		c.wakeOthers()
		return true
	}
	c.Woken[last] = nil
	c.Woken = c.Woken[:last]
	c.rest()
	k := other.claim()
	if k == nil {
		return true
	}
	moves := c.moves.Load()
	k.sender.host = c
	k.run()
	return c.moves.Load() == moves
}

// stall is called before the goroutine may have to wait until the client takes what is sent.
func (o *sender) stall() {
	if o.host == o.c {
		o.c.wakeOthers()
	} else {
		o.release()
	}
}

// release lets the connection that helps another one go on in a new goroutine, if there is one.
func (o *sender) release() {
	if h := o.host; h != nil {
		o.host = nil
		h.moves.Add(1)
		h.fresh = true
		go h.run()
	}
}
