// Package journal has the files in which a log directory notes the state of its logs, so that a start need not read them. All
// three are caches, and have the format of docs/reference/format/journal.md:
//
//   - The [Journal] says what is durable.
//   - [Recent] says what the page cache has, for the successor of a process that was killed.
//   - [Watermarks] has the high watermarks of replicated logs.
//
// Each maps the name of a partition's directory to a [Unit]. The package does not know logs: its caller makes the units, and
// compares them with the files after a crash.
package journal
