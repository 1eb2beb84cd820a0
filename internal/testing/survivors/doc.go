// Package survivors tests what outlives a cluster. Each test takes a restore point, goes on for a while, loses the
// cluster, and restores the point at the same address.
package survivors
