//go:build !linux

package java

import "os"

// memoryFile returns no file. On other systems, all readers of an inherited file would share one position.
func memoryFile(_, _ string) (file *os.File, path string) { return nil, "" }
