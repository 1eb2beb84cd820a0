// Package wire implements Kafka's protocol. It has a struct for every request, response, header and log record,
// generated from the schema in schema/ for all versions that Kafka 3.9.2 or 4.4.0 serve. Produce and Fetch also
// have readers and writers that work in place.
//
// Decoding is safe for untrusted input: a Decoder checks all limits before it allocates. Encoding appends to a
// buffer. It silently omits fields that the version lacks, so that handlers can use one struct for all versions,
// and writes null as empty if the version does not allow null.
package wire

import "slices"

//go:generate go run ./gen

// Message is a generated request, response, header or record.
type Message interface {
	// Key returns the API key, or the type number of a record; -1 for messages without either.
	Key() int16
	// Versions returns the lowest and highest version that Decode and Append support.
	Versions() (lo, hi int16)
	// Default sets every field to its default in the schema. String pointers may point to a shared "", so
	// replace them instead of writing to them.
	Default()
	// Decode decodes the message; d has the error. Fields that the version lacks get their defaults.
	Decode(d *Decoder, version int16)
	// Append appends the encoded message to b. The version must be supported.
	Append(b []byte, version int16) []byte
}

// Listeners is a set of listener types.
type Listeners uint8

// Listener types.
const (
	ListenerBroker Listeners = 1 << iota
	ListenerController
)

// API describes an API.
type API struct {
	Key          int16
	Name         string // as in ApiKeys, such as Produce
	Min, Max     int16  // without versions that Kafka considers unstable
	FlexibleFrom int16  // first version with tagged fields (KIP-482); greater than Max if there is none
	Listeners    Listeners
}

// FirstPrivate is the first key of Klamm's own requests, which only nodes send to each other.
const FirstPrivate = 1000

// NodeSoftware is the name of the client software that nodes send to each other in ApiVersions (KIP-511).
const NodeSoftware = "klamm-node"

// APIs returns all APIs of Kafka, ordered by key.
func APIs() []API {
	var list []API
	for _, a := range apis {
		if a.Name != "" {
			list = append(list, a)
		}
	}
	return list
}

// PrivateAPIs returns Klamm's own APIs, ordered by key. ApiVersions does not show them.
func PrivateAPIs() []API { return slices.Clone(privateAPIs[:]) }

// APIOf returns the API with that key, also if it is private; false if it is unknown.
func APIOf(key int16) (API, bool) {
	if i := int(key) - FirstPrivate; i >= 0 && i < len(privateAPIs) {
		return privateAPIs[i], true
	}
	if key < 0 || int(key) >= len(apis) || apis[key].Name == "" {
		return API{}, false
	}
	return apis[key], true
}

// controlledShutdown is a retired API. Its version 0 is the only one with header version 0.
const controlledShutdown = 7

// apiVersions is the API whose response always has header version 0, so that clients can decode it before they
// know the broker's versions (KIP-511).
const apiVersions = 18

// RequestHeaderVersion returns the header version of a request: 2 with tagged fields, 1 without, and 0 for
// ControlledShutdown v0, which has no client id.
func RequestHeaderVersion(key, version int16) int16 {
	if key == controlledShutdown && version == 0 {
		return 0
	}
	if a, ok := APIOf(key); ok && version >= a.FlexibleFrom {
		return 2
	}
	return 1
}

// ResponseHeaderVersion returns the header version of a response: 1 with tagged fields, and 0 without and for
// ApiVersions.
func ResponseHeaderVersion(key, version int16) int16 {
	if a, ok := APIOf(key); ok && key != apiVersions && version >= a.FlexibleFrom {
		return 1
	}
	return 0
}
