// Package releases names the feature level of each release from 0.8 on.
package releases

// Feature has one level for each release. Whatever a release stores that the one before it does not know waits for that
// level. Clients store such state too, where the controller cannot see it, so the level is never lowered.
const Feature = "klamm.version"

// Level08 is the level of release 0.8, and of new clusters.
const Level08 int16 = 1
