package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// defaultHeapMiB is the limit in Kafka's connect-distributed.sh, which also chooses the collector.
	defaultHeapMiB = 2048
	// keptRate is the share of its records per CPU-second that Java must keep with a smaller heap.
	keptRate = 0.9
)

// heapsMiB are the candidates. A binary search tries three of them.
var heapsMiB = []int{64, 96, 128, 256, 512, 768, 1024}

// measureJava returns Java's CPU time with its default heap, and its memory with the smallest heap that keeps its rate.
// If none does, it takes the smallest that has finished.
func (b bench) measureJava(ctx context.Context, w workload) (map[string]cost, error) {
	start := time.Now()
	reference, err := b.measureHeap(ctx, w, defaultHeapMiB)
	if err != nil {
		return nil, err
	}
	timeout := time.Since(start) * 3 / 2

	smallest := reference
	smallestMiB := defaultHeapMiB
	for candidates := heapsMiB; len(candidates) > 0; {
		middle := len(candidates) / 2
		heapMiB := candidates[middle]

		trial, cancel := context.WithTimeout(ctx, timeout)
		costs, err := b.measureHeap(trial, w, heapMiB)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			fmt.Printf("java_%s_%dm did not finish within %v\n", w.name, heapMiB, timeout.Round(time.Second))
		} else if err != nil {
			return nil, err
		}

		finished := err == nil
		keptUp := finished && totalCPU(costs)*keptRate <= totalCPU(reference)

		// Until a heap keeps up, the search only ascends, so the first that finishes is the smallest.
		if keptUp || (finished && smallestMiB == defaultHeapMiB) {
			smallest = costs
			smallestMiB = heapMiB
		}

		if keptUp {
			candidates = candidates[:middle]
		} else {
			candidates = candidates[middle+1:]
		}
	}

	// Falling back to the default heap would flatter Klamm.
	if smallestMiB == defaultHeapMiB {
		return nil, errors.New("no smaller heap has let Java finish in time; measure again on a quiet machine")
	}

	share := totalCPU(reference) / totalCPU(smallest)
	fmt.Printf("java_%s keeps %.0f %% of its rate with -Xmx%dm\n", w.name, 100*share, smallestMiB)
	for _, kind := range w.kinds {
		smallest[kind] = cost{cpu: reference[kind].cpu, memory: smallest[kind].memory}
	}
	return smallest, nil
}

// totalCPU returns the seconds of all passes, which vary less than one pass does.
func totalCPU(costs map[string]cost) (seconds float64) {
	for _, c := range costs {
		seconds += c.cpu.Seconds()
	}
	return seconds
}

func (b bench) measureHeap(ctx context.Context, w workload, heapMiB int) (map[string]cost, error) {
	return b.measure(ctx, w, fmt.Sprintf("java_%s_%dm", w.name, heapMiB),
		"java", fmt.Sprintf("-Xms%dm", min(heapMiB, 256)), fmt.Sprintf("-Xmx%dm", heapMiB), "-XX:+UseG1GC",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", *jars, "org.apache.kafka.connect.cli.ConnectDistributed")
}
