package disk

// Turn is a mutex that may be held across a wait for the disk. It is a channel, so that time goes on in a
// testing/synctest bubble while a slow disk lets others wait for their turn. Make it with NewTurn.
type Turn chan struct{}

// NewTurn returns a Turn that nobody holds.
func NewTurn() Turn { return make(Turn, 1) }

// Lock waits until it is the caller's turn.
func (t Turn) Lock() { t <- struct{}{} }

// Unlock ends the caller's turn.
func (t Turn) Unlock() { <-t }
