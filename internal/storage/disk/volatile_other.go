//go:build !linux

package disk

// Volatile reports whether path is known to be on a file system in memory. Only Linux tells.
func Volatile(FS, string) bool { return false }
