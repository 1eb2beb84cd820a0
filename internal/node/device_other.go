//go:build !unix

package node

import "github.com/klamm/klamm/internal/storage/disk"

// device is only known on Unix.
func device(disk.FS, string) uint64 { return 0 }
