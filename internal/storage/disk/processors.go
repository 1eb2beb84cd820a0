package disk

import (
	"fmt"
	"os"
)

// ProcessorTime is the time of all of a machine's processors since it has started, in any unit.
type ProcessorTime struct {
	// Idle is the part of Total in which they had nothing to do, or were waiting for a disk.
	Idle, Total int64
}

// ReadProcessorTime returns the time of this machine's processors. Only Linux tells it; elsewhere it is zero.
func ReadProcessorTime() ProcessorTime {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return ProcessorTime{}
	}
	defer f.Close()

	var first [256]byte
	n, _ := f.Read(first[:]) // a line that is missing does not parse
	return parseProcessorTime(string(first[:n]))
}

func parseProcessorTime(stat string) ProcessorTime {
	var user, nice, system, idle, wait, hard, soft, stolen int64
	_, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &wait, &hard, &soft, &stolen)
	if err != nil {
		return ProcessorTime{}
	}
	return ProcessorTime{Idle: idle + wait, Total: user + nice + system + idle + wait + hard + soft + stolen}
}
