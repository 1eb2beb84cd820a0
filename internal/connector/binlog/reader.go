// Package binlog reads the binary log of MySQL and MariaDB from a connection that has logged in. It decodes what change data capture
// needs: transactions, statements, table maps with their column names, and rows.
//
// Rows come out in the text that a SELECT would return, so that the caller converts rows from both sources with the same code.
package binlog

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"time"
)

// FirstPosition is the position of the first event in a file.
const FirstPosition = 4

const (
	headerBytes    = 19
	maxPacketBytes = 1<<24 - 1
	// maxEventBytes is a little more than the largest max_allowed_packet.
	maxEventBytes = 1<<30 + 1<<20
	bufferBytes   = 128 << 10
	// silenceTimeout is how long a server may send neither events nor heartbeats.
	silenceTimeout = time.Minute
)

// ErrMalformed marks bytes that are not a valid event.
var ErrMalformed = errors.New("the event is malformed")

// ServerError is an error that the server has sent in place of an event.
type ServerError struct {
	Number  uint16
	Message string
}

// Error returns the server's number and message.
func (e *ServerError) Error() string { return fmt.Sprintf("error %d: %s", e.Number, e.Message) }

// Reader reads events from a connection. It holds one event at a time, whatever the size of a transaction, and
// decompresses what the server has compressed.
type Reader struct {
	conn     net.Conn
	in       *bufio.Reader
	packet   []byte
	heard    time.Time
	checksum bool
	file     string
	position int64
	payload  payload
}

// Setup returns the statement that must run on a connection before [Dump]. It makes the server send checksums, MariaDB's GTIDs,
// and heartbeats at an interval.
func Setup(heartbeat time.Duration) string {
	return fmt.Sprintf("SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', @mariadb_slave_capability = 4, "+
		"@master_heartbeat_period = %[1]d, @source_heartbeat_period = %[1]d", heartbeat.Nanoseconds())
}

// Dump asks the server for its log from a position on. The server disconnects any other reader with the same serverID. With the
// id 0 it disconnects nobody, and stops at the end of the log.
func Dump(conn net.Conn, file string, position, serverID uint32, mariaDB bool) (*Reader, error) {
	const comBinlogDump, sendAnnotations = 0x12, 2
	request := binary.LittleEndian.AppendUint32([]byte{0, 0, 0, 0, comBinlogDump}, position)
	if mariaDB { // annotations take up positions, which newer versions leave the reader to count
		request = append(request, sendAnnotations, 0)
	} else {
		request = append(request, 0, 0)
	}
	request = append(binary.LittleEndian.AppendUint32(request, serverID), file...)
	binary.LittleEndian.PutUint32(request, uint32(len(request)-4))
	_ = conn.SetDeadline(time.Now().Add(silenceTimeout))
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	return &Reader{conn: conn, in: bufio.NewReaderSize(conn, bufferBytes), heard: time.Now(), file: file, position: int64(position)}, nil
}

// Next returns the next event, which is valid until the next call. It returns an event of the type [None] if none has begun to
// arrive within wait, or if the server has only sent a heartbeat or a file's name. Close the connection to interrupt it.
func (r *Reader) Next(ctx context.Context, wait time.Duration) (Event, error) {
	if r.payload.events != nil {
		if e, err := r.payload.next(); err != nil || r.payload.events != nil {
			return e, err
		}
	}

	e, err := r.receive(ctx, wait)
	switch {
	case e.Type == compressedPayload:
		if err := r.payload.open(e); err != nil {
			return Event{}, err
		}
		return r.payload.next()
	case e.Type >= compressedQuery && e.Type <= lastCompressedRows:
		return inflate(e)
	}
	return e, err
}

func (r *Reader) receive(ctx context.Context, wait time.Duration) (Event, error) {
	if r.in.Buffered() == 0 {
		_ = r.conn.SetReadDeadline(time.Now().Add(wait))
		_, err := r.in.Peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) && time.Since(r.heard) < silenceTimeout {
			return Event{}, ctx.Err()
		} else if err != nil {
			return Event{}, err
		}
		r.heard = time.Now()
	}
	if err := r.readPacket(); err != nil {
		return Event{}, err
	}
	in := input{data: r.packet}
	switch in.little(1) {
	case 0xff:
		number := uint16(in.little(2))
		in.take(len("#HY000"))
		return Event{}, &ServerError{Number: number, Message: string(in.data)}
	case 0xfe:
		return Event{}, io.EOF
	}
	return r.parse(in.data)
}

// readPacket joins the packets of one message.
func (r *Reader) readPacket() error {
	if r.packet = r.packet[:0]; cap(r.packet) > 8*bufferBytes {
		r.packet = nil
	}
	for {
		if err := r.append(4); err != nil {
			return err
		}
		header := r.packet[len(r.packet)-4:]
		size := int(binary.LittleEndian.Uint32(header) & maxPacketBytes)
		if r.packet = r.packet[:len(r.packet)-4]; len(r.packet)+size > maxEventBytes {
			return fmt.Errorf("%w: it is larger than 1 GiB", ErrMalformed)
		}
		if err := r.append(size); err != nil || size < maxPacketBytes {
			return err
		}
	}
}

// append allocates only as the bytes arrive.
func (r *Reader) append(n int) error {
	for n > 0 {
		step, start := min(n, bufferBytes), len(r.packet)
		if r.in.Buffered() < step {
			r.heard = time.Now()
			_ = r.conn.SetReadDeadline(r.heard.Add(silenceTimeout))
		}
		r.packet = slices.Grow(r.packet, step)[:start+step]
		if _, err := io.ReadFull(r.in, r.packet[start:]); err != nil {
			return err
		}
		n -= step
	}
	return nil
}

func (r *Reader) parse(data []byte) (Event, error) {
	const artificial = 0x20
	in := input{data: data}
	e := Event{Seconds: int64(in.little(4)), Type: EventType(in.little(1)), ServerID: int64(in.little(4)), File: r.file}
	size, end, flags := int64(in.little(4)), int64(in.little(4)), in.little(2)
	if e.Body = in.data; in.err != nil || size != int64(len(data)) {
		return Event{}, ErrMalformed
	}
	switch {
	case e.Type == heartbeat || e.Type == heartbeatV2:
		return Event{}, nil
	case e.Type == FormatDescription: // it ends with the file's checksum algorithm, and room for a checksum
		r.checksum = data[len(data)-5] == 1
	case r.checksum:
		n := len(data) - crc32.Size
		if n < headerBytes || crc32.ChecksumIEEE(data[:n]) != binary.LittleEndian.Uint32(data[n:]) {
			return Event{}, fmt.Errorf("%w: its checksum is wrong", ErrMalformed)
		}
		e.Body = data[headerBytes:n]
	}
	if e.Type == rotate {
		in = input{data: e.Body}
		r.position = int64(in.little(8))
		r.file = string(in.data)
		return Event{}, in.err
	}
	// The server repeats a file's first event for a reader that starts later in the file.
	if flags&artificial != 0 || e.Type == FormatDescription && end == 0 {
		size = 0
	} else if r.position += size; end != 0 && uint32(r.position) != uint32(end) {
		r.position = end // the header has only 32 bits, and MariaDB 11.4 leaves them 0 within a transaction
	}
	e.Start, e.End = r.position-size, r.position
	return e, nil
}
