package syslog

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
)

// maxMessageBytes keeps a record below Kafka's default limit, even if JSON needs six bytes for each.
const maxMessageBytes = 128 << 10

// frame is the bytes of one message.
type frame struct {
	data      []byte
	truncated bool
}

// text returns the message without what senders append to end it.
func (f frame) text() string { return string(bytes.TrimRight(f.data, "\r\n\x00")) }

// readFrame reads a message that follows its length, or that ends with LF or a zero byte (RFC 6587). With an error, it returns
// what it has read of the message.
func readFrame(input *bufio.Reader) (frame, error) {
	size, ok := readLength(input)
	if !ok {
		return readDelimited(input)
	}

	data, err := io.ReadAll(io.LimitReader(input, int64(min(size, maxMessageBytes))))
	if err == nil {
		_, err = input.Discard(size - len(data))
	}
	return frame{data: data, truncated: len(data) < size}, err
}

// readLength consumes a length and a space if a priority follows them. It never waits for the next message.
func readLength(input *bufio.Reader) (size int, ok bool) {
	const maxDigits = 9

	for digits := 0; digits <= maxDigits; digits++ {
		start, err := input.Peek(digits + 1)
		if err != nil {
			return 0, false
		}
		if isDigit(start[digits]) {
			continue
		}
		if digits == 0 || start[digits] != ' ' {
			return 0, false
		}

		start, err = input.Peek(digits + 2)
		if err != nil || start[digits+1] != '<' {
			return 0, false
		}
		size, _ = strconv.Atoi(string(start[:digits]))
		_, _ = input.Discard(digits + 1) // they are in the buffer
		return size, true
	}
	return 0, false
}

func readDelimited(input *bufio.Reader) (f frame, err error) {
	for {
		if _, err := input.Peek(1); err != nil {
			return f, err
		}
		part, _ := input.Peek(input.Buffered())

		used := len(part)
		end := bytes.IndexAny(part, "\n\x00")
		if end >= 0 {
			part = part[:end]
			used = end + 1
		}

		kept := min(len(part), maxMessageBytes-len(f.data))
		f.data = append(f.data, part[:kept]...)
		f.truncated = f.truncated || kept < len(part)
		_, _ = input.Discard(used) // they are in the buffer
		if end >= 0 {
			return f, nil
		}
	}
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }
