package logfile

import "slices"

// upgradeCursors continues from the offsets of release 0.5, once they have their files. added has the new files.
func (t *tracker) upgradeCursors(added []*file) {
	legacy := map[string][]*cursor{}
	for _, c := range t.cursors(func(c *cursor) bool { return c.legacy && c.file != nil }) {
		// That release took every number in a name for a generation.
		if c.file.path == c.path && !c.file.rotated() {
			c.log = c.file.log
		}

		c.legacy = false
		legacy[c.log] = append(legacy[c.log], c)
	}

	// It read the older files behind a link before they were rotated, and kept no offsets for them.
	for _, f := range added {
		isNewer := func(c *cursor) bool { return compareAge(f, c.file) < 0 }
		if f.behindLink && slices.ContainsFunc(legacy[f.log], isNewer) {
			f.err = f.cursor.attachAtEnd(f)
			f.release()
		}
	}
}

// knownLogs returns the logs of the cursors, except those that release 0.5 may have guessed from a name.
func (t *tracker) knownLogs() (logs []string) {
	for _, c := range t.cursors(func(c *cursor) bool { return !c.legacy || c.path == c.log }) {
		logs = append(logs, c.log)
	}
	return logs
}
