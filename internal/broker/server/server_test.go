package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/node/memnet"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/internal/testing/race"
	"github.com/klamm/klamm/internal/testing/seeds"
)

func TestRepliesLeaveInOrderOfPipelinedCallsParkedOrNot(t *testing.T) {
	r := start(t, nil)
	seed := seeds.For(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 20 {
		c := r.dial()
		var all []byte
		var want [][]byte
		var parked []string
		prefix := fmt.Sprint(rng.Uint64())
		for i := range 100 {
			body := fmt.Appendf(nil, "%s-%d", prefix, i)
			key := []int16{toyRun, toyRun, toyEcho, toyPark}[rng.IntN(4)]
			if key == toyPark {
				parked = append(parked, string(body))
			}
			all = append(all, frame(key, 3, int32(i), body)...)
			want = append(want, body)
		}
		var wg sync.WaitGroup
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 1))
			for len(parked) > 0 {
				i := rng.IntN(len(parked))
				r.toys.finish(t, parked[i])
				parked = append(parked[:i], parked[i+1:]...)
			}
		})
		for len(all) > 0 {
			n := min(len(all), 1+rng.IntN(2000))
			c.send(all[:n])
			all = all[n:]
		}
		for i, body := range want {
			c.expect(int32(i), body)
		}
		wg.Wait()
		c.Close()
	}
	if r.toys.drops.Load() != 0 {
		t.Errorf("%d parked replies were dropped", r.toys.drops.Load())
	}
}

func TestRunsHoldAllThatHasArrived(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	var all []byte
	for i := range 100 {
		all = append(all, frame(toyRun, 3, int32(i), name(i))...)
	}
	c.send(all)
	for i := range 100 {
		c.expect(int32(i), name(i))
	}
	if got := r.toys.longest.Load(); got < 50 {
		t.Errorf("the longest run had %d calls", got)
	}
}

func TestFramesMayBeSplitAnywhere(t *testing.T) {
	t.Run("plain", func(t *testing.T) { splitAnywhere(t, start(t, nil)) })
	t.Run("TLS", func(t *testing.T) { splitAnywhere(t, start(t, secure(true))) })
}

func splitAnywhere(t *testing.T, r *rig) {
	c := r.dial()
	two := append(frame(toyEcho, 3, 1, []byte("first")), frame(toyRun, 3, 2, []byte("second"))...)
	sent := 0
	for at := 1; at < len(two); at++ {
		c.send(two[:at])
		if at >= len(two)/2 {
			c.expect(1, []byte("first")) // the first part is handled before the rest is sent
		} else {
			eventually(t, "the first part is read", func() bool {
				all := r.connections()
				return len(all) == 1 && all[0].Did.Totals().BytesIn == int64(sent+at)
			})
		}
		sent += len(two)
		c.send(two[at:])
		if at < len(two)/2 {
			c.expect(1, []byte("first"))
		}
		c.expect(2, []byte("second"))
	}
}

func TestFramesOfAllSizes(t *testing.T) {
	for _, how := range []string{"socket", "memory", "TLS", "TLS in memory"} {
		t.Run(how, func(t *testing.T) {
			r := start(t, secure(strings.HasPrefix(how, "TLS")))
			c := r.dial()
			if strings.HasSuffix(how, "memory") {
				c = r.dialMemory()
			}
			sizes := []int{0, 1, 100, 4 << 10, 60 << 10, 64<<10 - 15, 64 << 10, 65 << 10, 200 << 10, 256<<10 - 11, 256 << 10, 300 << 10, 1 << 20, 1030 << 10, 3 << 20, 1030 << 10, 10 << 20, 7, 1 << 20, 1 << 20, 5}
			noise := make([]byte, 10<<20)
			rand.NewChaCha8([32]byte{}).Read(noise)
			go func() {
				for range 2 {
					for i, n := range sizes {
						c.Write(frame(toyRun, 3, int32(i), noise[:n]))
					}
				}
			}()
			for range 2 {
				for i, n := range sizes {
					c.expect(int32(i), noise[:n])
				}
			}
		})
	}
}

func TestRangesArriveByteForByte(t *testing.T) {
	t.Run("plain", func(t *testing.T) { rangesArrive(t, start(t, nil)) })
	t.Run("TLS", func(t *testing.T) { rangesArrive(t, start(t, secure(true))) })
}

func rangesArrive(t *testing.T, r *rig) {
	r.toys.fill(t, 8<<20)
	files := map[string]func(){
		"descriptor": func() {},
		"none":       func() { r.toys.file = withoutDescriptor{r.toys.file} },
	}
	seed := seeds.For(t)
	rounds := 30
	if testing.Short() {
		rounds = 6
	}

	for _, kind := range []string{"descriptor", "none"} {
		files[kind]()
		for _, c := range []*client{r.dial(), r.dialMemory()} {
			rng := rand.New(rand.NewPCG(seed, 0))
			held := int64(0)
			r.toys.released.Store(0)
			for round := range rounds {
				var all []byte
				var want [][]byte
				for i := range 1 + rng.IntN(4) {
					var body, answer []byte
					for range rng.IntN(8) {
						n := []int{0, 1, 100, 5000, 31 << 10, 33 << 10, 300 << 10, 2 << 20}[rng.IntN(8)]
						off := rng.IntN(8<<20 - n)
						body = append(body, "fm"[rng.IntN(2)])
						body = binary.BigEndian.AppendUint32(body, uint32(off))
						body = binary.BigEndian.AppendUint32(body, uint32(n))
						answer = append(answer, '<')
						answer = append(answer, r.toys.memory[off:off+n]...)
						answer = append(answer, '>')
						held++
					}
					all = append(all, frame(toyRanges, 3, int32(round*10+i), body)...)
					want = append(want, answer)
				}
				go c.Write(all)
				for i, answer := range want {
					c.expect(int32(round*10+i), answer)
				}
			}
			eventually(t, "ranges are released", func() bool { return r.toys.released.Load() == held })
		}
	}
}

func TestManyPiecesInOneReply(t *testing.T) {
	t.Run("plain", func(t *testing.T) { manyPiecesArrive(t, start(t, nil)) })
	t.Run("TLS", func(t *testing.T) { manyPiecesArrive(t, start(t, secure(true))) })
}

func manyPiecesArrive(t *testing.T, r *rig) {
	r.toys.fill(t, 1<<20)
	c := r.dial()
	var body, answer []byte
	for i := range 3000 {
		n := 4090 + i%20
		body = append(body, 'm')
		body = binary.BigEndian.AppendUint32(body, uint32(i))
		body = binary.BigEndian.AppendUint32(body, uint32(n))
		answer = append(append(append(answer, '<'), r.toys.memory[i:i+n]...), '>')
	}
	c.send(frame(toyRanges, 3, 1, body))
	c.expect(1, answer)
}

func TestFileThatEndsTooEarlyClosesTheConnection(t *testing.T) {
	t.Run("plain", func(t *testing.T) { fileEndsTooEarly(t, start(t, nil)) })
	t.Run("TLS", func(t *testing.T) { fileEndsTooEarly(t, start(t, secure(true))) })
}

func fileEndsTooEarly(t *testing.T, r *rig) {
	r.toys.fill(t, 1<<20)
	c := r.dial()
	body := []byte{'f', 0, 0x0f, 0, 0, 0, 0x08, 0, 0}
	c.send(frame(toyRanges, 3, 1, body))
	io.Copy(io.Discard, c)
	eventually(t, "log line", func() bool { return strings.Contains(r.log.String(), "EOF") })
	eventually(t, "release", func() bool { return r.toys.released.Load() == 1 })
}

func TestSlowReaderIsServedByTheByte(t *testing.T) {
	r := start(t, nil)
	r.toys.fill(t, 8<<20)
	c := r.dial()
	c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	body := []byte{'f', 0, 0, 0, 1, 0, 0x40, 0, 0, 'm', 0, 0, 0, 1, 0, 0x40, 0, 0}
	for i := range 4 {
		c.send(frame(toyRanges, 3, int32(i), body))
	}
	part := r.toys.memory[1 : 1+4<<20]
	want := append(append(append([]byte{'<'}, part...), '>', '<'), append(part[:len(part):len(part)], '>')...)
	other := r.dial()
	for i := range 4 {
		// Another connection is answered in the meantime.
		other.send(frame(toyEcho, 3, 9, []byte("x")))
		other.expect(9, []byte("x"))
		c.expect(int32(i), want)
	}
}

func TestDroppedOnceWhenThePeerGoesWhileRepliesAreParked(t *testing.T) {
	r := start(t, nil)
	for i := range 50 {
		c := r.dial()
		c.send(frame(apiVersions, 0, 0, nil))
		c.expect(0, []byte{0, 0})
		for j := range 5 {
			c.send(frame(toyPark, 3, int32(j), fmt.Appendf(nil, "%d-%d", i, j)))
			c.send(frame(toyEcho, 3, int32(j), nil))
		}
		eventually(t, "parked", func() bool {
			r.toys.mu.Lock()
			defer r.toys.mu.Unlock()
			return r.toys.parked[fmt.Sprintf("%d-4", i)] != nil
		})
		if i%2 == 0 {
			c.Conn.(*net.TCPConn).SetLinger(0)
		}
		c.Close()
	}
	eventually(t, "drops", func() bool { return r.toys.drops.Load() == 250 })
	eventually(t, "Attach is closed", func() bool { return r.toys.closes.Load() == 50 })
}

func TestParkedReplyFinishesAtItsDeadline(t *testing.T) {
	bubble(t, nil, func(r *rig) {
		c := r.dial()
		began := time.Now()
		c.send(append(frame(toyPark, 3, 1, []byte("late5s")), frame(toyPark, 3, 2, []byte("late8s-"))...))
		c.expect(1, []byte("late5s"))
		if d := time.Since(began); d != 5*time.Second {
			t.Errorf("answered after %s", d)
		}
		c.expect(2, []byte("late8s-"))
		if d := time.Since(began); d != 8*time.Second {
			t.Errorf("answered after %s", d)
		}
	})
}

func TestOutstandingRepliesAreBounded(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(frame(toyPark, 3, 0, []byte("first")))
	const n = 20000
	var sent sync.WaitGroup
	body := make([]byte, 2000)
	sent.Go(func() {
		for i := range n {
			c.Write(frame(toyEcho, 3, int32(i+1), body))
		}
	})
	var k *conn
	eventually(t, "reader waits", func() bool {
		r.s.each(func(c *conn) { k = c })
		if k == nil {
			return false
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		return k.comp != nil && k.comp.awaited
	})
	k.mu.Lock()
	outstanding := len(k.comp.queue) - k.comp.head
	k.mu.Unlock()
	if outstanding > mostOutstanding+2*mostCalls {
		t.Errorf("%d replies are outstanding", outstanding)
	}
	r.toys.finish(t, "first")
	c.expect(0, []byte("first"))
	for i := range n {
		c.expect(int32(i+1), body)
	}
	sent.Wait()
}

func TestBlockingHandlerLetsEarlierRepliesGo(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(append(frame(toyEcho, 3, 1, []byte("a")), frame(toyBlock, 3, 2, []byte("b"))...))
	c.expect(1, []byte("a"))
	close(r.toys.unblock)
	c.expect(2, []byte("b"))
}

func TestThrottledConnectionIsNotReadForThatTime(t *testing.T) {
	bubble(t, nil, func(r *rig) {
		c := r.dial()
		began := time.Now()
		c.send(frame(toyMute, 3, 3, []byte("m")))
		c.expect(3, []byte("m"))
		if d := time.Since(began); d > 0 {
			t.Errorf("the reply itself comes after %s", d)
		}
		c.send(frame(toyEcho, 3, 4, []byte("n")))
		c.expect(4, []byte("n"))
		if d := time.Since(began); d != 200*time.Millisecond {
			t.Errorf("muted for %s", d)
		}
	})
}

// The reader waits for the next request when the reply is sent, and must not handle it at once.
func TestAParkedReplyMutesItsConnection(t *testing.T) {
	bubble(t, nil, func(r *rig) {
		c := r.dial()
		c.send(frame(toyPark, 3, 1, []byte("mute")))
		time.Sleep(time.Second)
		r.toys.finish(t, "mute")
		began := time.Now()
		c.expect(1, []byte("mute"))
		c.send(frame(toyEcho, 3, 2, []byte("n")))
		c.expect(2, []byte("n"))
		if d := time.Since(began); d != 200*time.Millisecond {
			t.Errorf("muted for %s", d)
		}
	})
}

func TestAnAddressOpensNoMoreConnectionsThanItsQuotaAllows(t *testing.T) {
	a := newAdmission(Limits{ConnectionCreationRate: 1000}, nil)
	one := "10.0.0.1"
	img, _, err := metadata.New("c").Apply([]metadata.Record{&wire.ClientQuotaRecord{Entity: []wire.ClientQuotaRecordEntityData{{EntityType: "ip", EntityName: &one}}, KeyField: "connection_creation_rate", Value: 2}}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	a.limitRates(quota.From(img, nil)[quota.Connections], quota.DefaultWindow)
	now := time.Now()
	from := func(ip string, n int) (admittedOnes int) {
		for range n {
			wait, v := a.enter(candidate{ip: netip.MustParseAddr(ip)}, now)
			if v == admitted {
				admittedOnes++
			} else if v != tooOften || wait <= 0 || wait > time.Second {
				t.Errorf("%s: verdict %d, wait %v", ip, v, wait)
			}
		}
		return admittedOnes
	}
	if n := from(one, 100); n != 20 { // ten seconds' worth
		t.Errorf("%d connections, want 20", n)
	}
	if n := from("10.0.0.2", 100); n != 100 {
		t.Errorf("%d connections from another address, want 100", n)
	}
	if _, v := a.enter(candidate{ip: netip.MustParseAddr(one), internal: true}, now); v != admitted {
		t.Error("a broker is held up")
	}
	now = now.Add(time.Minute)
	if n := from(one, 100); n != 20 {
		t.Errorf("%d connections a minute later, want 20", n)
	}
}

func TestSilentAndClosingReplies(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(append(frame(toySilent, 1, 1, nil), frame(toyEcho, 3, 2, []byte("a"))...))
	c.expect(2, []byte("a"))
	var all []byte
	all = append(all, frame(toyEcho, 3, 5, []byte("b"))...)
	all = append(all, frame(toySilent, 1, 6, []byte("close"))...)
	all = append(all, frame(toyEcho, 3, 7, []byte("never"))...)
	c.send(all)
	c.expect(5, []byte("b"))
	c.closed()
	eventually(t, "log line", func() bool { return strings.Contains(r.log.String(), "told to") })

	// The same behind a parked reply.
	c = r.dial()
	c.send(append(frame(toyPark, 3, 1, []byte("p")), all...))
	r.toys.finish(t, "p")
	c.expect(1, []byte("p"))
	c.expect(5, []byte("b"))
	c.closed()
}

func TestHostileFramesCostOneConnectionAndLittleMemory(t *testing.T) {
	r := start(t, func(c *Config) { c.SocketRequestMaxBytes = 1 << 20 })
	good := r.dial()
	long := frame(toyEcho, 3, 1, nil)
	binary.BigEndian.PutUint16(long[12:], 0x7fff)
	for _, h := range []struct {
		name, says string
		frame      []byte
	}{
		{"size 0", "frame size is invalid", []byte{0, 0, 0, 0}},
		{"size 7", "frame size is invalid", []byte{0, 0, 0, 7}},
		{"size -1", "frame size is invalid", []byte{0xff, 0xff, 0xff, 0xff}},
		{"size min", "frame size is invalid", []byte{0x80, 0, 0, 0}},
		{"length bomb", "socket.request.max.bytes", []byte{0x7f, 0xff, 0xff, 0xff}},
		{"limit + 1", "socket.request.max.bytes", []byte{0, 0x10, 0, 1}},
		{"http", "HTTP", []byte("GET / HTTP/1.1\r\n\r\n")},
		{"tls", "TLS", []byte{0x16, 3, 1, 2, 0, 1, 0, 1}},
		{"unknown api", "does not serve the API", frame(999, 0, 1, nil)},
		{"negative api", "does not serve the API", frame(-1, 0, 1, nil)},
		{"unserved api", "FindCoordinator", frame(10, 0, 1, nil)},
		{"version", "this version of the API is not supported", frame(toyEcho, 99, 1, nil)},
		{"negative version", "this version of the API is not supported", frame(toyEcho, -1, 1, nil)},
		{"client id", "the header of a request", long},
		{"panic", "handler panicked", frame(toyPanic, 3, 1, nil)},
	} {
		t.Run(h.name, func(t *testing.T) {
			c := r.dial()
			c.send(append(frame(toyEcho, 3, 1, []byte("before")), h.frame...))
			io.CopyN(io.Discard, c, 14) // a panic loses the answer before it
			c.closed()
			eventually(t, "log line", func() bool { return strings.Contains(r.log.String(), h.says) })
			good.send(frame(toyEcho, 3, 1, []byte("ok")))
			good.expect(1, []byte("ok"))
		})
	}
}

func TestParkedReplyThatPanicsClosesItsConnection(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(append(frame(toyPark, 3, 1, []byte("bad")), frame(toyPark, 3, 2, []byte("next"))...))
	eventually(t, "parked", func() bool {
		r.toys.mu.Lock()
		defer r.toys.mu.Unlock()
		return r.toys.parked["next"] != nil
	})
	p := r.toys.parked["bad"]
	p.panics = true
	p.may.Store(true)
	p.wake()
	c.closed()
	eventually(t, "drops", func() bool { return r.toys.drops.Load() == 2 })
}

func TestApiVersionsIsHandledWhateverItsVersion(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(frame(apiVersions, 4, 1, nil))
	c.expect(1, []byte{0, 0})
	c.send(frame(apiVersions, 99, 2, []byte{1, 2, 3}))
	c.expect(2, []byte{0, 35})
	b := frame(apiVersions, 99, 3, nil)
	b[len(b)-1] = 0xff // tags that cannot be read
	c.send(b)
	c.expect(3, []byte{0, 35})
	c.send(frame(apiVersions, 0, 4, nil))
	c.expect(4, []byte{0, 0})
}

// Case 46 of the failure catalogue (KAFKA-7639): what waits in the sockets is read only as far as there is memory for it.
func TestBudgetHoldsBackAndLetsGoOn(t *testing.T) {
	bubble(t, func(c *Config) { c.QueuedMaxRequestBytes = 1 << 20 }, func(r *rig) {
		big := frame(toyRun, 3, 1, make([]byte, 3<<20))
		hogs := []*client{r.dial(), r.dial()}
		for _, c := range hogs {
			go c.Write(big[:len(big)-1])
		}
		synctest.Wait()
		if !r.s.budget.exhausted() {
			t.Fatal("the budget is not used up")
		}
		// Small requests are still answered.
		small := r.dial()
		small.send(frame(toyEcho, 3, 1, []byte("ok")))
		small.expect(1, []byte("ok"))
		// A large one waits until those that stall have been closed.
		c := r.dial()
		go c.Write(big)
		c.expect(1, big[15:])
	})
}

func TestSlowReadersNeverHoldMoreThanTheirShare(t *testing.T) {
	const share = 4 << 20
	bubble(t, func(c *Config) { c.QueuedMaxRequestBytes = 2 * share }, func(r *rig) {
		r.toys.memory = make([]byte, 1<<20)
		megabyte := func(id int32) []byte { return frame(toyRanges, 3, id, []byte{'m', 0, 0, 0, 0, 0, 0x10, 0, 0}) }
		for range 20 {
			c := r.dial()
			go c.Write(slices.Repeat(megabyte(1), 20)) // and it reads nothing
			synctest.Wait()                            // a reply counts once it is built, so those that begin together all pass
		}
		if held := r.s.budget.replies.Load(); held < share || held > 2*share {
			t.Errorf("replies hold %d bytes, want about %d", held, share)
		}
		producer := r.dial()
		began := time.Now()
		producer.send(frame(toyRun, 3, 1, make([]byte, 3<<20)))
		producer.reply()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a producer waits for %s", waited)
		}
		reader := r.dial()
		reader.send(megabyte(1))
		reader.reply() // once those that take nothing have been closed, a few at a time
	})
}

// Slow clients fill the memory for requests and replies. Another node goes on as if they were not there, also on a listener that
// it shares with them.
func TestSlowClientsDoNotHoldUpNodes(t *testing.T) {
	bubble(t, func(c *Config) { c.QueuedMaxRequestBytes = 4 << 20 }, func(r *rig) {
		r.toys.memory = make([]byte, 1<<20)
		megabyte := func(id int32) []byte { return frame(toyRanges, 3, id, []byte{'m', 0, 0, 0, 0, 0, 0x10, 0, 0}) }
		node := r.dial()
		node.send(frame(toyNode, 1, 1, nil))
		node.reply()
		large := frame(toyRun, 3, 1, make([]byte, 6<<20))
		for range 20 {
			reader, writer := r.dial(), r.dial()
			go reader.Write(slices.Repeat(megabyte(1), 20)) // and it reads nothing
			go writer.Write(large[:len(large)-1])
		}
		synctest.Wait()
		if !r.s.budget.exhausted() || !r.s.budget.crowded() {
			t.Fatal("there is memory left")
		}
		began := time.Now()
		for range 5 {
			node.send(megabyte(1))
			node.reply()
			node.send(large)
			node.reply()
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the node waits for %s", waited)
		}
	})
}

func TestSilentConnectionsHoldNoBuffers(t *testing.T) {
	for _, tls := range []bool{false, true} {
		r := start(t, secure(tls))
		for i := range 20 {
			c := r.dial()
			c.send(frame(toyRun, 3, 1, make([]byte, 100<<10)))
			c.reply()
			if i%2 == 0 {
				c.send([]byte{0, 0, 0})
			}
		}
		eventually(t, "nothing is held", func() bool { return r.s.budget.used.Load() == 0 })
		stacks := make([]byte, 1<<20)
		eventually(t, "no connection waits inside TLS, with a buffer", func() bool { return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("tls.(*Conn).Read(")) })
	}
}

func TestIdleConnectionsAreClosedAndBusyOnesStay(t *testing.T) {
	r := start(t, nil)
	idle, busy := r.dial(), r.dial()
	busy.send(frame(toyPark, 3, 1, []byte("p")))
	eventually(t, "parked", func() bool { return r.toys.has("p") })
	later := time.Now().Add(defaultIdle + time.Second)
	r.s.sweep(later)
	idle.closed()
	r.toys.finish(t, "p")
	busy.expect(1, []byte("p"))
	eventually(t, "idle too", func() bool { r.s.sweep(later.Add(time.Minute)); return len(r.connections()) == 0 })
	busy.closed()
	if !strings.Contains(r.log.String(), "connections.max.idle.ms") {
		t.Error("the log does not say why")
	}
}

// moved returns t as it is after somebody has moved the system's clock: the time on the wall is another
// one, and the time that passes is the same.
func moved(t time.Time, by time.Duration) time.Time {
	wall := (*uint64)(unsafe.Pointer(&t)) // a bit, the seconds since 1885 in 33, the nanoseconds in 30
	*wall += uint64(by/time.Second) << 30
	return t
}

func TestMovingTheClockClosesNoConnection(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(frame(toyEcho, 3, 1, []byte("a")))
	c.expect(1, []byte("a"))
	now := moved(time.Now(), time.Hour)
	if h := time.Until(now.Round(0)); h < 59*time.Minute || time.Until(now) > time.Minute {
		t.Fatalf("the clock cannot be moved here: %v", now)
	}
	r.s.sweep(now)
	c.send(frame(toyEcho, 3, 2, []byte("b")))
	c.expect(2, []byte("b"))
}

func TestSettledConnectionsChangeToAFreshGoroutineOnce(t *testing.T) {
	r := start(t, nil)
	for _, dial := range []func() *client{r.dial, r.dialMemory} {
		c := dial()
		for i := range int32(5) {
			c.send(frame(toyEcho, 3, i, name(1)))
			c.expect(i, name(1))
		}
		var k *conn // the youngest
		r.s.each(func(c *conn) {
			if k == nil || c.ID > k.ID {
				k = c
			}
		})
		eventually(t, "idle", func() bool { return k.state.Load() == stateIdle })
		r.s.sweep(time.Now())
		if k.state.Load() != stateIdle {
			t.Fatal("swept too early")
		}
		r.s.sweep(time.Now().Add(settled + time.Second))
		eventually(t, "fresh", func() bool { return k.state.Load() == stateFresh })
		c.send(frame(toyEcho, 3, 6, name(2)))
		c.expect(6, name(2))
		eventually(t, "idle again", func() bool { return k.state.Load() == stateIdle })
	}
}

func TestScratchWandersAndIsNotHeldByIdleConnections(t *testing.T) {
	r := start(t, nil)
	var made atomic.Int32
	r.toys.table[toyEcho].Handle = func(_ context.Context, c *rpc.Call, r *rpc.Reply) {
		if c.Conn.Scratch == nil {
			c.Conn.Scratch = new(int)
			made.Add(1)
		}
		*c.Conn.Scratch.(*int)++
	}
	for range 50 {
		c := r.dial()
		c.send(frame(toyEcho, 3, 1, nil))
		c.reply()
	}
	if n := made.Load(); n > 10 && !race.Enabled {
		t.Errorf("%d scratches for 50 connections one after another", n)
	}
	eventually(t, "nobody holds one", func() bool {
		held := false
		r.s.each(func(c *conn) { held = held || c.state.Load() == stateBusy })
		return !held
	})
}

func TestLimitOfConnectionsPerIP(t *testing.T) {
	r := start(t, func(c *Config) { c.Limits.MaxConnectionsPerIP = 2 })
	a, b := r.dial(), r.dial()
	a.send(frame(toyEcho, 3, 1, nil))
	a.reply()
	b.send(frame(toyEcho, 3, 1, nil))
	b.reply()
	r.dial().closed()
	r.s.SetLimits(Limits{MaxConnectionsPerIP: 2, MaxConnectionsPerIPOverrides: IPOverrides{netip.MustParseAddr("127.0.0.1"): 3}})
	d := r.dial()
	d.send(frame(toyEcho, 3, 1, nil))
	d.reply()
	r.dial().closed()
}

func TestAtMaxConnectionsNewOnesWaitAndBrokersMakeRoom(t *testing.T) {
	r := start(t, func(c *Config) {
		c.Limits.MaxConnections = 2
		c.Listeners = append(c.Listeners, Listener{Name: "INTERNAL", Addrs: []string{"127.0.0.1:0"}, Internal: true})
	})
	a, b := r.dial(), r.dial()
	for _, c := range []*client{a, b, a} {
		c.send(frame(toyEcho, 3, 1, nil))
		c.reply()
	}
	r.addr = r.s.Addr("INTERNAL").String()
	broker := r.dial()
	broker.send(frame(toyEcho, 3, 1, nil))
	broker.reply()
	b.closed() // it was silent for longest
	r.addr = r.s.Addr("PLAINTEXT").String()
	waits := r.dial()
	waits.send(frame(toyEcho, 3, 1, nil))
	eventually(t, "log line", func() bool { return strings.Contains(r.log.String(), "connections_full") })
	a.Close()
	waits.reply()
}

func TestWithoutADescriptorLeftASilentClientMakesRoom(t *testing.T) {
	d := disk.NewDescriptors()
	r := start(t, func(c *Config) { c.Descriptors = d })
	joins := r.dial()
	joins.send(frame(toyPark, 3, 1, []byte("p")))
	eventually(t, "parked", func() bool { return r.toys.has("p") })
	a, b := r.dial(), r.dial()
	for _, c := range []*client{a, b, a} {
		c.send(frame(toyEcho, 3, 1, nil))
		c.reply()
	}
	for d.Connect(false) { // others have the rest
	}
	waits := r.dial()
	waits.send(frame(toyEcho, 3, 1, nil))
	eventually(t, "log line", func() bool { return strings.Contains(r.log.String(), "connections_full") })
	r.s.each(func(c *conn) { c.active.Add(-int64(settled)) })
	waits.reply()
	b.closed() // it was silent for longest, except for the one that waits for a reply
	a.send(frame(toyEcho, 3, 2, nil))
	a.reply()
	r.toys.finish(t, "p")
	joins.expect(1, []byte("p"))
}

func TestConnectionCreationRate(t *testing.T) {
	now := time.Unix(1, 0)
	a := newAdmission(Limits{ConnectionCreationRate: 10}, nil)
	for range 10 {
		if wait, v := a.enter(candidate{}, now); v != admitted {
			t.Fatal(wait, v)
		}
	}
	wait, v := a.enter(candidate{}, now)
	if v != tooFast || wait < 100*time.Millisecond || wait > 110*time.Millisecond {
		t.Fatal(wait, v)
	}
	if _, v := a.enter(candidate{internal: true}, now); v != admitted {
		t.Fatal("a broker is held up")
	}
	if _, v := a.enter(candidate{}, now.Add(wait)); v != admitted {
		t.Fatal(v)
	}
}

func TestStopAnswersWhatIsOwed(t *testing.T) {
	r := start(t, func(c *Config) { c.DrainTimeout = 10 * time.Second })
	c, idle := r.dial(), r.dial()
	c.send(frame(toyPark, 3, 1, []byte("p")))
	idle.send(frame(toyEcho, 3, 1, nil))
	idle.reply()
	eventually(t, "parked", func() bool { return r.toys.has("p") })
	done := make(chan struct{})
	go func() { defer close(done); r.stop() }()
	idle.closed()
	r.toys.finish(t, "p")
	c.expect(1, []byte("p"))
	c.closed()
	<-done
}

// Clients such as franz-go take a connection that just ends before its first answer for a missing password, and give up.
func TestStopResetsConnectionsThatHaveOnlyIntroducedThemselves(t *testing.T) {
	r := start(t, nil)
	silent, new, old := r.dial(), r.dial(), r.dial()
	for _, c := range []*client{new, old} {
		c.send(frame(apiVersions, 4, 1, nil))
		c.expect(1, []byte{0, 0})
	}
	old.send(frame(toyEcho, 3, 2, nil))
	old.reply()
	eventually(t, "connections", func() bool { r.s.mu.Lock(); defer r.s.mu.Unlock(); return len(r.s.conns) == 3 })
	r.stop()
	for c, want := range map[*client]error{silent: syscall.ECONNRESET, new: syscall.ECONNRESET, old: io.EOF} {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func TestStopEndsLongPollsAndWaitsForWhatIsOwed(t *testing.T) {
	r := start(t, func(c *Config) { c.DrainTimeout = time.Hour })
	poll, owed := r.dial(), r.dial()
	poll.send(frame(toyPoll, 3, 1, []byte("late-30m")))
	owed.send(frame(toyPark, 3, 1, []byte("late-29m")))
	eventually(t, "parked", func() bool { r.toys.mu.Lock(); defer r.toys.mu.Unlock(); return len(r.toys.parked) == 2 })
	done := make(chan struct{})
	go func() { defer close(done); r.stop() }()
	poll.expect(1, []byte("late-30m")) // its time is over, half an hour early
	poll.closed()
	select {
	case <-done:
		t.Error("the server did not wait for the answer that it owes")
	default:
	}
	r.toys.finish(t, "late-29m")
	owed.expect(1, []byte("late-29m"))
	<-done
}

// Also those without a deadline, in the order of their calls, and but for one that owes its client something.
func TestStopEndsLongPollsInTheirOrder(t *testing.T) {
	r := start(t, func(c *Config) { c.DrainTimeout = time.Hour })
	one, several, owed := r.dial(), r.dial(), r.dial()
	one.send(frame(toyPoll, 3, 1, []byte("long")))
	several.send(slices.Concat(frame(toyPoll, 3, 1, []byte("long-a")), frame(toyPark, 3, 2, []byte("b")), frame(toyPoll, 3, 3, []byte("long-c")), frame(toyEcho, 3, 4, []byte("d"))))
	owed.send(frame(toyPoll, 3, 1, []byte("long-owed")))
	parked := func(name string) *toyParked {
		r.toys.mu.Lock()
		defer r.toys.mu.Unlock()
		return r.toys.parked[name]
	}
	for _, name := range []string{"long", "long-c", "long-owed"} {
		eventually(t, "parked", func() bool { return parked(name) != nil })
	}
	done := make(chan struct{})
	go func() { defer close(done); r.stop() }()
	one.expect(1, []byte("long"))
	one.closed()
	several.expect(1, []byte("long-a"))
	eventually(t, "told", func() bool { return parked("long-owed").told.Load() == 1 })
	select {
	case <-done:
		t.Error("the server did not wait for what it owes")
	default:
	}
	r.toys.finish(t, "b")
	several.expect(2, []byte("b"))
	several.expect(3, []byte("long-c"))
	several.expect(4, []byte("d"))
	several.closed()
	r.toys.finish(t, "long-owed")
	owed.expect(1, []byte("long-owed"))
	owed.closed()
	<-done
	if n := r.toys.drops.Load(); n != 0 {
		t.Errorf("%d replies were dropped", n)
	}
}

func TestStopDoesNotWaitForever(t *testing.T) {
	r := start(t, nil)
	c := r.dial()
	c.send(frame(toyPark, 3, 1, []byte("p")))
	b := r.dial()
	b.send(frame(toyBlock, 3, 1, []byte("b")))
	eventually(t, "parked", func() bool { return r.toys.has("p") })
	r.stop()
	if r.toys.drops.Load() != 1 {
		t.Errorf("%d parked replies were dropped", r.toys.drops.Load())
	}
}

func TestTakenPortNamesItsHolder(t *testing.T) {
	r := start(t, nil)
	s := New(Config{Listeners: []Listener{{Name: "OTHER", Addrs: []string{r.addr}}}}, r.toys, r.s.log, noRegistry{})
	err := s.Listen()
	if err == nil {
		t.Fatal("no error")
	}
	_, port, _ := net.SplitHostPort(r.addr)
	if !strings.Contains(err.Error(), "port "+port+" is in use by process ") || !errors.Is(err, syscall.EADDRINUSE) {
		t.Error(err)
	}
}

func TestListenerWithSeveralAddressesHasOnePort(t *testing.T) {
	r := start(t, func(c *Config) { c.Listeners[0].Addrs = []string{"127.0.0.1:0", "[::1]:0"} })
	_, port, _ := net.SplitHostPort(r.addr)
	for _, host := range []string{"127.0.0.1", "::1", "localhost"} {
		nc, err := net.Dial("tcp", net.JoinHostPort(host, port))
		if err != nil {
			if host == "::1" {
				t.Logf("no IPv6 here: %v", err)
				continue
			}
			t.Fatal(err)
		}
		c := &client{nc, t}
		c.send(frame(toyEcho, 3, 1, []byte(host)))
		c.expect(1, []byte(host))
		nc.Close()
	}
}

func TestParseIPOverrides(t *testing.T) {
	o, err := ParseIPOverrides("10.0.0.1:5, [::1]:6,::ffff:10.0.0.2:7,localhost:8", func(string) ([]string, error) { return []string{"127.0.0.1"}, nil })
	if err != nil {
		t.Fatal(err)
	}
	for ip, n := range map[string]int{"10.0.0.1": 5, "::1": 6, "10.0.0.2": 7, "127.0.0.1": 8} {
		if got, ok := o[netip.MustParseAddr(ip)]; !ok || got != n {
			t.Errorf("%s: %d %v, want %d", ip, got, ok, n)
		}
	}
	for _, bad := range []string{"10.0.0.1", "10.0.0.1:x", "10.0.0.1:-1", "host:1", ":1"} {
		if _, err := ParseIPOverrides(bad, nil); err == nil || !strings.Contains(err.Error(), bad) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func FuzzFrames(f *testing.F) {
	mutate.Add(f, 100, frame(toyEcho, 3, 1, []byte("x")), uint16(3))
	mutate.Add(f, 100, append(frame(apiVersions, 9, 1, nil), frame(toyRun, 1, 2, nil)...), uint16(20))
	mutate.Add(f, 100, []byte{0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0}, uint16(1))
	toys := newToys()
	delete(toys.table, toyPanic)
	delete(toys.table, toyBlock)
	delete(toys.table, toyMute)
	delete(toys.table, toyRanges)
	s := New(Config{SocketRequestMaxBytes: 1 << 16, Listeners: []Listener{{Name: "X"}}}, toys, slog.New(slog.DiscardHandler), noRegistry{})
	f.Fuzz(func(t *testing.T, b []byte, split uint16) {
		at := int(split) % (len(b) + 1)
		end, _ := memnet.Pipe()
		c := &scripted{Conn: end, chunks: [][]byte{b[:at], b[at:]}, ended: make(chan struct{})}
		s.listeners[0].admit(c)
		<-c.ended
		s.wg.Wait()
		for rest := c.written.Bytes(); len(rest) > 0; {
			if len(rest) < 8 || len(rest) < 4+int(binary.BigEndian.Uint32(rest)) {
				t.Fatalf("half a reply: %q", rest)
			}
			rest = rest[4+int(binary.BigEndian.Uint32(rest)):]
		}
		if used := s.budget.used.Load(); used != 0 {
			t.Fatalf("%d bytes of the budget are still taken", used)
		}
	})
}

// only is a table with some APIs of another one.
type only struct {
	rpc.Table
	keys []int16
}

func (o only) Lookup(listener string, key int16) *rpc.API {
	if !slices.Contains(o.keys, key) {
		return nil
	}
	return o.Table.Lookup(listener, key)
}

func TestRequestsWaitForTheirAPIWhileTheTableGrows(t *testing.T) {
	r := start(t, func(c *Config) { c.Growing = true })
	r.s.Serve(only{r.toys, []int16{toyEcho}}, false)
	c := r.dial()
	c.send(append(frame(toyEcho, 3, 1, []byte("now")), frame(toyRun, 3, 2, []byte("later"))...))
	c.expect(1, []byte("now"))
	r.s.Serve(only{r.toys, []int16{toyEcho, toyPark}}, false)
	other := r.dial()
	other.send(frame(toyEcho, 3, 1, nil))
	other.expect(1, nil)
	r.s.Serve(r.toys, true)
	c.expect(2, []byte("later"))
	other.send(frame(200, 0, 2, nil))
	other.closed() // the table is complete, and has no such API
}

// Case 53 of the failure catalogue (CVE-2026-35554): a pool gave buffers away that were still on their way, so records ended up in another
// topic. Here, clients that read slowly, and some that leave in between, share the server's buffers. Nobody may read the bytes of another.
func TestCase53BuffersAreNotReusedBeforeTheyHaveLeft(t *testing.T) {
	r := start(t, nil)
	const requests, size = 200, 12 << 10
	var all sync.WaitGroup
	for i := range 10 {
		c := r.dial()
		c.Conn.(*net.TCPConn).SetReadBuffer(256 << 10)
		mine := bytes.Repeat([]byte{byte('a' + i)}, size)
		all.Go(func() {
			for j := range requests {
				if _, err := c.Write(frame([]int16{toyRun, toyEcho}[j%2], 3, int32(j), mine)); err != nil {
					return // it has left
				}
			}
		})
		all.Go(func() {
			got := make([]byte, 8+size)
			for j := range requests {
				if i%3 == 2 && j == 10*i {
					c.Conn.(*net.TCPConn).SetLinger(0)
					c.Close()
					return
				}
				if _, err := io.ReadFull(c, got); err != nil {
					t.Errorf("client %d, reply %d: %v", i, j, err)
					return
				}
				if id := binary.BigEndian.Uint32(got[4:]); id != uint32(j) || !bytes.Equal(got[8:], mine) {
					t.Errorf("client %d, reply %d: it has the id %d and begins with %.10q", i, j, id, got[8:])
					c.Close()
					return
				}
			}
		})
	}
	all.Wait()
}
