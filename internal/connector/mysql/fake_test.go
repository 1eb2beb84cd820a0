package mysql

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// fakeServer accepts any login over TLS, has an empty catalog, and sends recorded files as its log.
type fakeServer struct {
	net.Listener
	tls   *tls.Config
	files map[string][][]byte
	// answers has the rows for each query that contains its key.
	answers map[string][]string
}

// recorded returns the events of one of the files of package binlog, without the last, which names the next file.
func recorded(t testing.TB, server string) (events [][]byte) {
	data, err := os.ReadFile("../binlog/testdata/" + server + ".binlog")
	if err != nil {
		t.Fatal(err)
	}
	for data = data[4:]; len(data) > 0; {
		size := binary.LittleEndian.Uint32(data[9:])
		events, data = append(events, data[:size]), data[size:]
	}
	return events[:len(events)-1]
}

// startFake serves the files log.1 and log.2, and returns its port.
func startFake(t *testing.T, first, second [][]byte, answers map[string][]string) string {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &fakeServer{Listener: l, tls: &tls.Config{Certificates: web.TLS.Certificates}, answers: answers}
	s.files = map[string][][]byte{"log.1": first, "log.2": second}
	var all sync.WaitGroup
	all.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			all.Go(func() { s.serve(&fakeConn{Conn: conn}) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

type fakeConn struct {
	net.Conn
	sequence byte
}

func (c *fakeConn) receive() []byte {
	var header [4]byte
	_, _ = io.ReadFull(c, header[:])
	c.sequence, header[3] = header[3]+1, 0
	message := make([]byte, binary.LittleEndian.Uint32(header[:]))
	_, _ = io.ReadFull(c, message)
	return message
}

func (c *fakeConn) send(messages ...string) {
	for _, m := range messages {
		_, _ = c.Write(append([]byte{byte(len(m)), byte(len(m) >> 8), 0, c.sequence}, m...))
		c.sequence++
	}
}

const packetOK, packetEOF = "\x00\x00\x00\x02\x00\x00\x00", "\xfe\x00\x00\x02\x00"

func (s *fakeServer) serve(c *fakeConn) {
	defer c.Close()
	const protocol41AndTLS = "\x01\x8a"
	c.send("\x0afake\x00\x01\x00\x00\x0012345678\x00" + protocol41AndTLS)
	c.receive()
	c.Conn = tls.Server(c.Conn, s.tls)
	c.receive()
	c.send(packetOK)
	const quit, dump = 1, 0x12
	for request := c.receive(); len(request) > 0 && request[0] != quit; request = c.receive() {
		text := string(request[1:])
		var answer []string
		for part, rows := range s.answers {
			if strings.Contains(text, part) {
				answer = rows
			}
		}

		switch {
		case answer != nil:
			c.sendRows(answer...)
		case request[0] == dump:
			s.dump(c, text[10:], binary.LittleEndian.Uint32(request[1:]))
		case strings.Contains(text, "max_allowed_packet"):
			c.sendRows("1000000")
		case text == identityQuery:
			c.sendRows("fake 0")
		case strings.HasPrefix(text, "SHOW GLOBAL"):
			c.sendRows("version 10.11-MariaDB", "log_bin ON", "binlog_row_metadata FULL")
		case text == "SHOW BINARY LOGS":
			c.sendRows("log.1 -", "log.2 -")
		case strings.HasSuffix(text, ".collations"):
			c.sendRows("8 latin1", "45 utf8mb4", "46 utf8mb4", "54 utf16", "63 binary")
		case strings.HasPrefix(text, "SELECT"):
			c.sendRows()
		default:
			c.send(packetOK)
		}
	}
}

// sendRows sends a result of text. Spaces separate the values of a row, and ~ is an empty one.
func (c *fakeConn) sendRows(rows ...string) {
	const column = "\x03def\x00\x00\x00\x01c\x00\x0c\x2d\x00\x00\x00\x00\x00\xfd\x00\x00\x00\x00\x00"
	columns := 1
	if len(rows) > 0 {
		columns = len(strings.Fields(rows[0]))
	}
	c.send(string(rune(columns)))
	c.send(slices.Repeat([]string{column}, columns)...)
	c.send(packetEOF)
	for _, row := range rows {
		var message string
		for _, value := range strings.Fields(row) {
			value = strings.TrimSuffix(value, "~")
			message += string(rune(len(value))) + value
		}
		c.send(message)
	}
	c.send(packetEOF)
}

// dump sends the rest of a file. The first file ends within an event, as after a crash of MariaDB.
func (s *fakeServer) dump(c *fakeConn, file string, from uint32) {
	events := s.files[file]
	first := slices.Clone(events[0])
	if from > 4 {
		binary.LittleEndian.PutUint32(first[13:], 0)
	}
	c.send("\x00" + string(first))
	for _, event := range events[1:] {
		if binary.LittleEndian.Uint32(event[13:]) > from {
			c.send("\x00" + string(event))
		}
	}
	if file == "log.1" {
		c.send("\xff\xd4\x04#HY000binlog truncated in the middle of event")
	}
}
