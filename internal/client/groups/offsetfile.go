package groups

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

// maxTitleRows is how many rows may come before the header of a CSV file.
const maxTitleRows = 20

// Committed is a committed offset in an exported file.
type Committed struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// TopicID tells the topic from a restored one with its name. It may be empty.
	TopicID string `json:"topic_id,omitempty"`
	// Checksum is the hexadecimal records.Checksum of the record before Offset. It may be empty.
	Checksum string `json:"checksum,omitempty"`
	// Share says that Group is a share group, and Offset the first record that it has not finished.
	Share bool `json:"share,omitempty"`

	// isCSV says that the offset is from a format that has no place for TopicID.
	isCSV bool
}

func (o Committed) key() Partition { return Partition{o.Topic, o.Partition} }

// ReadOffsets reads JSON lines or CSV. groups are in the order of the file. If into is not empty, all lines are for that
// group. Otherwise fallback is the group of the lines that name none.
func ReadOffsets(r io.Reader, into, fallback string) (goals map[string]map[Partition]int64, groups []string, err error) {
	offsets, err := ReadCommitted(r, into, fallback)
	goals, groups = byGroup(offsets)
	return goals, groups, err
}

// ReadCommitted is like ReadOffsets, and returns the lines of the file.
func ReadCommitted(r io.Reader, into, fallback string) ([]Committed, error) {
	content, err := readOffsetText(r)
	if err != nil {
		return nil, err
	}
	return parseCommitted(content, into, fallback)
}

// readOffsetText limits an input that may be endless, or the wrong file. An export has no limit, because its writer has none.
func readOffsetText(r io.Reader) (string, error) {
	if size, ok := exportSize(r); ok {
		return text.ReadAll(r, max(size, text.MaxDocument))
	}

	const remedy = "a larger export has to be in a file"
	content, err := text.ReadAll(r, text.MaxDocument)
	if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
		return "", fmt.Errorf("%w; %s", err, remedy)
	}
	if strings.Count(content, "\n") > mostOffsets {
		return "", fmt.Errorf("more than the limit of %d lines; %s", mostOffsets, remedy)
	}
	return content, err
}

// exportSize returns the size of r if it is a regular file whose first line is an offset.
func exportSize(r io.Reader) (size int64, ok bool) {
	file, ok := r.(*os.File)
	if !ok {
		return 0, false
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, false
	}

	const longestLine = 1 << 20
	line, _ := text.NewLines(io.NewSectionReader(file, 0, info.Size()), longestLine).Next()
	offsets, _ := parseCommitted(string(line), "any", "") // the caller meets both errors again
	return info.Size(), len(offsets) == 1
}

func parseCommitted(content, into, fallback string) ([]Committed, error) {
	f := offsetFile{into: into, fallback: fallback, goals: map[string]map[Partition]int64{}}
	f.isShare = map[string]bool{}
	rest, err := f.readJSON(content)
	if err == nil {
		f.inCSV = true
		err = f.readCSV(rest)
	}
	if err != nil {
		return nil, err
	}
	return f.offsets, nil
}

// byGroup returns the offsets of each group, and the groups in their order.
func byGroup(offsets []Committed) (goals map[string]map[Partition]int64, groups []string) {
	goals = map[string]map[Partition]int64{}
	for _, o := range offsets {
		if goals[o.Group] == nil {
			goals[o.Group] = map[Partition]int64{}
			groups = append(groups, o.Group)
		}
		goals[o.Group][o.key()] = o.Offset
	}

	return goals, groups
}

// offsetFile collects the offsets of a file.
type offsetFile struct {
	into, fallback string
	goals          map[string]map[Partition]int64
	offsets        []Committed
	isShare        map[string]bool
	inCSV          bool
}

// add adds the offset of a line.
func (f *offsetFile) add(line int, c Committed) error {
	group, key := cmp.Or(f.into, c.Group, f.fallback), Partition{c.Topic, c.Partition}
	switch earlier, twice := f.goals[group][key]; {
	case group == "":
		return fmt.Errorf("line %d has no group; use --group", line)
	case c.Topic == "" || c.Partition < 0 || c.Offset < 0:
		return fmt.Errorf("line %d needs a topic, a partition, and an offset of 0 or more", line)
	case f.goals[group] != nil && f.isShare[group] != c.Share:
		return fmt.Errorf("line %d: group %s gets offsets of both a share group and a consumer group", line, group)
	case twice && earlier != c.Offset:
		return fmt.Errorf("line %d: %s of group %s appears twice, with different offsets", line, key, group)
	}
	if f.goals[group] == nil {
		f.goals[group] = map[Partition]int64{}
	}
	f.goals[group][key] = c.Offset
	f.isShare[group] = c.Share
	c.Group = group
	c.isCSV = f.inCSV
	f.offsets = append(f.offsets, c)
	return nil
}

// readJSON adds the lines that are JSON, and returns content with empty lines in their place.
func (f *offsetFile) readJSON(content string) (rest string, err error) {
	var others strings.Builder
	number := 0
	for line := range strings.Lines(content) {
		if number++; !strings.HasPrefix(strings.TrimSpace(line), "{") {
			others.WriteString(line)
			continue
		}
		others.WriteByte('\n')
		var v struct {
			Committed
			Partition *int32 `json:"partition"`
			Offset    *int64 `json:"offset"`
		}
		if err = json.Unmarshal([]byte(line), &v); err != nil {
			err = fmt.Errorf("%w; each line must be one complete object", text.ExplainJSON(err))
		} else if v.Partition == nil || v.Offset == nil {
			err = errors.New("the partition or the offset is missing")
		}
		if err != nil {
			return "", &text.LineError{Line: number, Err: err}
		}
		c := v.Committed
		c.Partition = *v.Partition
		c.Offset = *v.Offset
		if err := f.add(number, c); err != nil {
			return "", err
		}
	}
	return others.String(), nil
}

// readCSV adds rows of topic, partition and offset, optionally after the group. A header can give the columns another order.
func (f *offsetFile) readCSV(content string) error {
	var columns []int    // from the last header
	var titleErr error   // why the first row is not an offset; a header after it shows that it was a title
	titles, data := 0, 0 // rows so far
	for row, err := range text.Rows(content) {
		if err != nil {
			return cmp.Or(titleErr, err)
		}
		if header := headerColumns(row.Cells); header != nil {
			columns, titleErr = header, nil
			continue
		}
		c, err := parseOffsetRow(row.Cells, columns)
		switch {
		case err == nil && titleErr != nil:
			return titleErr
		case err == nil:
			data++
			if err := f.add(row.Line, c); err != nil {
				return err
			}
		case strings.HasPrefix(row.Cells[0], "#"): // a comment
		case data == 0 && columns == nil && titles < maxTitleRows:
			if titles++; !isTitle(row.Cells) {
				titleErr = cmp.Or(titleErr, error(&text.LineError{Line: row.Line, Err: err}))
			}
		default:
			return cmp.Or(titleErr, error(&text.LineError{Line: row.Line, Err: err}))
		}
	}
	if titleErr == nil && titles > 0 && columns == nil && len(f.offsets) == 0 {
		return fmt.Errorf("no line has an offset; %w", errColumns)
	}
	return titleErr
}

// errColumns is the error for a row with too few or too many cells.
var errColumns = errors.New("expected topic,partition,offset or group,topic,partition,offset")

// isTitle reports whether a row cannot be a mistyped offset: it is one cell that does not end in two numbers.
func isTitle(cells []string) bool {
	words := strings.FieldsFunc(cells[0], func(r rune) bool { return strings.ContainsRune(" \t,;|:", r) })
	return len(cells) == 1 && (len(words) < 3 || strings.Trim(strings.Join(words[len(words)-2:], ""), "0123456789") != "")
}

// headerColumns returns the indexes of group (-1 for none), topic, partition and offset, or nil if the row is no header.
func headerColumns(cells []string) []int {
	var columns []int
	for _, name := range []string{"group", "topic", "partition", "offset"} {
		columns = append(columns, slices.IndexFunc(cells, func(cell string) bool { return strings.EqualFold(cell, name) }))
	}
	if slices.Contains(columns[1:], -1) {
		return nil
	}
	if columns[0] < 0 && len(cells) == 4 && !slices.Contains(columns, 0) {
		columns[0] = 0 // the group under another name
	}
	return columns
}

// parseOffsetRow parses a row. columns are those of headerColumns, or nil.
func parseOffsetRow(cells []string, columns []int) (c Committed, err error) {
	switch {
	case columns == nil && len(cells) == 3:
		columns = []int{-1, 0, 1, 2}
	case columns == nil && len(cells) == 4:
		columns = []int{0, 1, 2, 3}
	case columns == nil || len(cells) <= slices.Max(columns):
		return c, errColumns
	}
	if columns[0] >= 0 {
		c.Group = text.UnescapeFormula(cells[columns[0]])
	}
	topic, partition, offset := cells[columns[1]], cells[columns[2]], cells[columns[3]]
	index, err := text.ParseInt(partition, 32)
	if err != nil {
		return c, fmt.Errorf("%q is not a partition number", partition)
	}
	if c.Offset, err = text.ParseInt(offset, 64); err != nil {
		return c, fmt.Errorf("%q is not an offset; write all its digits, without separators", offset)
	}
	c.Topic, c.Partition = strings.TrimSpace(topic), int32(index)
	return c, nil
}
