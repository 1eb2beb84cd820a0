// Package usage reads what another process has used from Linux's /proc.
package usage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// clockTick is the unit of CPU time in /proc.
const clockTick = 10 * time.Millisecond

// CPUTime returns the user and system time of a process.
func CPUTime(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // after the name, which may have spaces
	var user, system time.Duration
	_, err = fmt.Sscan(string(fields[11])+" "+string(fields[12]), &user, &system)
	return (user + system) * clockTick, err
}

// CompilerTime returns the CPU time of a JVM's compiler threads, and 0 for another process. It leaves out threads that have
// ended.
func CompilerTime(pid int) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	for _, thread := range threads {
		// Other threads may end meanwhile.
		if name, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(name), " CompilerThre") {
			stat, _ := os.ReadFile(thread + "/schedstat")
			var used time.Duration
			_, _ = fmt.Sscan(string(stat), &used)
			total += used
		}
	}
	return total
}

// PeakMemory returns the highest resident memory of a process in bytes, and starts that measurement anew.
func PeakMemory(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := bytes.Cut(status, []byte("VmHWM:"))
	var kib int64
	if _, err := fmt.Sscan(string(rest), &kib); err != nil {
		return 0, err
	}
	return kib << 10, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

// Scheduling returns how long the threads of a process have run, to the nanosecond, and how often one of them got a processor.
// Unlike CPUTime it is exact enough for an idle process, but it leaves out threads that have ended.
func Scheduling(pid int) (ran time.Duration, wakeUps int64, err error) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return 0, 0, err
	}

	for _, thread := range threads {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, thread.Name()))
		if err != nil {
			return 0, 0, err
		}

		var running, waiting, slices int64
		if _, err := fmt.Sscan(string(stat), &running, &waiting, &slices); err != nil {
			return 0, 0, err
		}
		ran += time.Duration(running)
		wakeUps += slices
	}
	return ran, wakeUps, nil
}

// Memory returns the resident memory of a process in bytes, and the part of it that is no file's, such as the heap and
// the stacks.
func Memory(pid int) (resident, anonymous int64, err error) {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, 0, err
	}

	var size, pages, shared int64
	_, err = fmt.Sscan(string(statm), &size, &pages, &shared)
	page := int64(os.Getpagesize())
	return pages * page, (pages - shared) * page, err
}
