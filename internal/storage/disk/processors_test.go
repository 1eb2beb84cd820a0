package disk

import (
	"runtime"
	"testing"
)

func TestProcessorsThatWaitForADiskAreIdle(t *testing.T) {
	got := parseProcessorTime("cpu  1 2 4 8 16 32 64 128 0 0\ncpu0 1 2 4 8 16 32 64 128 0 0\n")
	if got != (ProcessorTime{Idle: 24, Total: 255}) {
		t.Errorf("%+v", got)
	}

	if got := ReadProcessorTime(); runtime.GOOS == "linux" && got.Total <= got.Idle {
		t.Errorf("this machine has %+v", got)
	}
}
