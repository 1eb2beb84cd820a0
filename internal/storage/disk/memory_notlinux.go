//go:build !linux

package disk

// unknownMemory is what a machine is taken to have if it cannot be asked: so much that nothing is refused.
const unknownMemory = 1 << 40

// Memory returns how much memory this process may use, and how much of that it can
// still get. Only Linux is asked; for others both are a large number.
func Memory() (total, free int64, err error) { return unknownMemory, unknownMemory, nil }
