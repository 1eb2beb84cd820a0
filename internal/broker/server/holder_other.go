//go:build !linux

package server

// holder returns "": only Linux tells which process listens on a port.
func holder(string) string { return "" }
