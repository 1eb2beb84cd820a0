//go:build !unix

package membership

import "github.com/klamm/klamm/internal/storage/disk"

// inode is only known on Unix.
func inode(disk.FS, string) uint64 { return 0 }
