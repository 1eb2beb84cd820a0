// Package version holds Klamm's version number.
package version

// Current is the version of this build.
const Current = "0.7.0"
