//go:build unix

package main

import "context"

// step is something that the operator does while customers order. It leaves the platform without a fault, also if it fails.
// Afterward, every answer must be the model's, and health must warn of nothing.
type step struct {
	name string
	take func(*run, context.Context) error
}

// steps are all that the operator may choose, in any order. README.md describes them.
var steps = []step{
	{"grow-and-drain", (*run).growAndDrain},
	{"restart", (*run).restart},
	{"settings", (*run).changeSettings},
	{"rights", (*run).revokeRights},
	{"limit", (*run).reachLimit},
	{"no-services", (*run).forgetServices},
	{"delete-topic", (*run).deleteTopic},
	{"export", (*run).exportAndImport},
	{"rewind-topic", (*run).rewindTopic},
	{"declare", (*run).declare},
	{"drill", (*run).drill},
	{"disaster", (*run).disaster},
	{"move", (*run).move},
	{"failover", (*run).failOver},
}
