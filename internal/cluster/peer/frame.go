package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// brokerHeartbeat is the key of BrokerHeartbeat.
const brokerHeartbeat = 63

// versionOfAPIVersions is the version of ApiVersions that is asked for. All nodes know it.
const versionOfAPIVersions = 3

// versions are the highest versions of Kafka's APIs that a node serves, by key.
type versions map[int16]int16

// askVersions returns the request for a node's versions.
func askVersions() wire.Message {
	q := wire.NewApiVersionsRequest()
	q.ClientSoftwareName, q.ClientSoftwareVersion = wire.NodeSoftware, "1"
	return q
}

// readVersions decodes the response to askVersions.
func readVersions(body []byte) (versions, error) {
	a, d := new(wire.ApiVersionsResponse), wire.NewDecoder(body)
	if a.Decode(&d, versionOfAPIVersions); d.Err() != nil {
		return nil, d.Err()
	}
	if a.ErrorCode != 0 {
		return nil, fmt.Errorf("ApiVersions: %w", code.Error(a.ErrorCode))
	}
	v := make(versions, len(a.ApiKeys))
	for _, api := range a.ApiKeys {
		v[api.ApiKey] = api.MaxVersion
	}
	return v, nil
}

// of returns the highest version of an API that both nodes know.
func (v versions) of(key int16) (int16, error) {
	known, ok := wire.APIOf(key)
	if !ok {
		return 0, unsent(fmt.Errorf("API %d is unknown: %w", key, code.UnsupportedVersion))
	}
	served, ok := v[key]
	switch {
	case !ok:
		return 0, unsent(fmt.Errorf("that node does not serve %s on this listener: %w", known.Name, code.UnsupportedVersion))
	case served < known.Min:
		return 0, unsent(fmt.Errorf("that node only knows %s up to version %d, and this one needs %d; update that node: %w", known.Name, served, known.Min, code.UnsupportedVersion))
	}
	return min(served, known.Max), nil
}

// appendRequest appends the frame of a request to b.
func appendRequest(b []byte, q wire.Message, version int16, correlation int32, client string) []byte {
	start := len(b)
	h := wire.RequestHeader{RequestApiKey: q.Key(), RequestApiVersion: version, CorrelationId: correlation, ClientId: &client}
	b = h.Append(append(b, 0, 0, 0, 0), wire.RequestHeaderVersion(q.Key(), version))
	b = q.Append(b, version)
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

// readResponse checks the header of a response in a frame from readFrame, and returns the body, which aliases it.
func readResponse(frame []byte, key, version int16, correlation int32) ([]byte, error) {
	h, d := new(wire.ResponseHeader), wire.NewDecoder(frame[4:])
	if h.Decode(&d, wire.ResponseHeaderVersion(key, version)); d.Err() != nil {
		return nil, d.Err()
	}
	if h.CorrelationId != correlation {
		return nil, fmt.Errorf("the response has the correlation id %d instead of %d", h.CorrelationId, correlation)
	}
	return d.Rest(), nil
}

// firstRead is how much of a frame is allocated before any of it has arrived, in bytes.
const firstRead = 64 << 10

// readFrame reads the rest of a frame whose size and first bytes are in b, and returns all of it. It reuses the memory of b,
// which grows with what arrives, whatever the size says.
func readFrame(r io.Reader, b []byte) ([]byte, error) {
	size := binary.BigEndian.Uint32(b)
	if size < 4 || size > maxResponse {
		return nil, fmt.Errorf("a response of %d bytes is not one of 4 to %d", size, maxResponse)
	}
	end := 4 + int(size)
	if len(b) > end {
		return nil, errors.New("there are bytes after the response")
	}
	for len(b) < end {
		if len(b) == cap(b) {
			grown := make([]byte, len(b), min(end, max(firstRead, 2*len(b))))
			copy(grown, b)
			b = grown
		}
		n, err := r.Read(b[len(b):min(end, cap(b))])
		b = b[:len(b)+n]
		if err != nil && len(b) < end {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return b, nil
}
