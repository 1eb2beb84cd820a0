//go:build !unix

package tail

import "io/fs"

// Identity returns the device and the inode of a file. Both are 0 on a system without inodes.
func Identity(fs.FileInfo) (device, inode uint64) { return 0, 0 }
