// Package foundation is the bottom layer: what all others need to read settings and files, to fail and to wait.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - code: Kafka's error codes as Go errors (error.go)
//   - text: the one reader of text that people save: encodings, line endings, limits, CSV and times (text.go)
//   - config: configuration keys, and the layers that their values come from (key.go, layers.go)
//   - properties: the one reader of Java's properties files, with Kafka's config providers (properties.go)
//   - backoff: delays that double up to a limit (backoff.go)
//   - retryafter: the pause that an HTTP server asks for (retryafter.go)
//   - cancellation: makes the error of interrupted work match the end of its context (cancellation.go)
//   - panics: turns the panic of a plugin or a library into an error (panics.go)
//   - cadence: puts periodic work and the waits of idle clients on the same instants, so that an idle process wakes
//     rarely (cadence.go, phase.go)
//   - wall: a node's wall clock, and when to read it instead of time.Now (wall.go)
package foundation
