//go:build !linux

package run

func unmapInitializers() {}
