// Package dedup has what brokers and clients agree on about topics that accept each id once.
package dedup

// KeyWindow says for how many milliseconds a partition drops records with an id that it has appended. With 0, it drops none.
const KeyWindow = "klamm.dedup.window.ms"
