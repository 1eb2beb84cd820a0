//go:build linux

// Command replicated measures the least that a durable write to three replicas costs on this machine.
//
// Three processes each lead a third of the producers and follow the other two. Every replica writes a record to one
// of 16 files and to a shared log, and the producer gets its answer after all three have synced that log.
// There is no Kafka protocol, and the 16 files are never synced.
//
// With -disk, it measures how fast the disk syncs large appends instead. It prints one JSON object. The files are in TMPDIR.
package main

import (
	"bufio"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

const recordSize, logSize = 4096, 64 << 20

var (
	id        = flag.Int("node", -1, "run as this node (internal)")
	port      = flag.Int("port", 27700, "first of three ports on 127.0.0.1")
	producers = flag.Int("producers", 16, "connections with one request in flight")
	inflight  = flag.Int("inflight", 1, "unconfirmed batches for each follower")
	disk      = flag.Bool("disk", false, "measure the disk alone")
	duration  = flag.Duration("d", 3*time.Second, "time to measure")
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A job is bytes to make durable, and what to do then.
type job struct {
	data []byte
	done func()
}

// gather waits for a job, takes all that are queued, and appends their bytes to buf.
func gather(queue chan job, buf []byte) ([]job, []byte) {
	jobs := []job{<-queue}
	for len(queue) > 0 {
		jobs = append(jobs, <-queue)
	}
	for _, j := range jobs {
		buf = append(buf, j.data...)
	}
	return jobs, buf
}

func finish(jobs []job) {
	for _, j := range jobs {
		j.done()
	}
}

func scratchFile() *os.File {
	f := must(os.CreateTemp("", "replicated"))
	os.Remove(f.Name())
	return f
}

// dial connects to a node as a producer ('p') or as a leader ('l').
func dial(node int, role byte) net.Conn {
	for range 600 {
		if c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", *port+node)); err == nil {
			must(c.Write([]byte{role}))
			return c
		}
		time.Sleep(50 * time.Millisecond)
	}
	panic("node did not start")
}

func commit(log *os.File, queue chan job) {
	var buf []byte
	for at := 0; ; at += len(buf) {
		var jobs []job
		jobs, buf = gather(queue, buf[:0])
		if at+len(buf) > logSize {
			at = 0
		}
		must(log.WriteAt(buf, int64(at)))
		must(0, syscall.Fdatasync(int(log.Fd())))
		finish(jobs)
	}
}

func replicate(follower int, queue chan job) {
	c := dial(follower, 'l')
	slots, sent := make(chan bool, *inflight), make(chan []job, *inflight)
	go func() {
		for r := bufio.NewReader(c); ; <-slots {
			if _, err := r.ReadByte(); err != nil {
				return
			}
			finish(<-sent)
		}
	}()
	for buf := make([]byte, 4); ; {
		slots <- true
		var jobs []job
		jobs, buf = gather(queue, buf[:4])
		binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
		sent <- jobs
		must(c.Write(buf))
	}
}

func serve(c net.Conn, files []*os.File, queues []chan job) {
	r := bufio.NewReaderSize(c, 64<<10)
	role := must(r.ReadByte())
	answer := func() { c.Write([]byte{0}) }
	for n := 0; ; {
		var size uint32
		if binary.Read(r, binary.BigEndian, &size) != nil {
			return
		}
		data := make([]byte, size)
		must(io.ReadFull(r, data))
		for record := range slices.Chunk(data, recordSize) {
			n++
			must(files[n%len(files)].Write(record))
		}
		if role == 'l' {
			queues[0] <- job{data, answer}
			continue
		}
		var replicas sync.WaitGroup
		replicas.Add(len(queues))
		for _, q := range queues {
			q <- job{data, replicas.Done}
		}
		replicas.Wait()
		answer()
	}
}

func runNode() {
	log := scratchFile()
	for range logSize / recordSize {
		must(log.Write(make([]byte, recordSize)))
	}
	must(0, log.Sync())
	var files []*os.File
	for range 16 {
		files = append(files, scratchFile())
	}
	queues := []chan job{make(chan job, 1024), make(chan job, 1024), make(chan job, 1024)}
	listener := must(net.Listen("tcp", fmt.Sprint("127.0.0.1:", *port+*id)))
	go commit(log, queues[0])
	go replicate((*id+1)%3, queues[1])
	go replicate((*id+2)%3, queues[2])
	for {
		go serve(must(listener.Accept()), files, queues)
	}
}

func main() {
	if flag.Parse(); *id >= 0 {
		runNode()
	}
	if *disk {
		fmt.Printf("{\"mb_s\": %.1f}\n", max(diskSpeed(3), diskSpeed(12)))
		return
	}
	for i := range 3 {
		node := exec.Command(os.Args[0], append(os.Args[1:], fmt.Sprint("-node=", i))...)
		node.Stderr = os.Stderr
		must(0, node.Start())
		defer node.Wait()
		defer node.Process.Kill()
	}
	request := append(binary.BigEndian.AppendUint32(nil, recordSize), make([]byte, recordSize)...)
	for i := range 3 { // a node answers once it has connected to the other two
		c := dial(i, 'p')
		must(c.Write(request))
		must(c.Read([]byte{0}))
		c.Close()
	}
	latencies := make([][]time.Duration, *producers)
	end := time.Now().Add(*duration)
	var clients sync.WaitGroup
	for i := range latencies {
		clients.Go(func() {
			c := dial(i%3, 'p')
			for t := time.Now(); t.Before(end); t = time.Now() {
				must(c.Write(request))
				must(c.Read([]byte{0}))
				latencies[i] = append(latencies[i], time.Since(t))
			}
		})
	}
	clients.Wait()
	all := slices.Concat(latencies...)
	slices.Sort(all)
	fmt.Printf("{\"ops_s\": %.0f, \"p50_us\": %d, \"p99_us\": %d}\n",
		float64(len(all))/duration.Seconds(), all[len(all)/2].Microseconds(), all[len(all)*99/100].Microseconds())
}
