// Command conformance sends the same requests to two brokers and compares the responses field by field. It
// covers every API at every version that both brokers support, with valid and invalid requests. It builds
// the requests itself and sends them over TCP, without a client library.
//
//	conformance -left 127.0.0.1:19092 -right 127.0.0.1:29092 [-run REGEXP] [-accepted FILE] [-v]
//	conformance -left 127.0.0.1:19092 -record kafka-4.4.0.answers.gz
//	conformance -left kafka-4.4.0.answers.gz -right 127.0.0.1:29092
//
// Values that can differ between two correct brokers are masked: ids, times, addresses, the text of error
// messages, and the order of sets. The file of accepted differences lists intended ones with their reasons.
// The command prints a line for each remaining difference, and exits with status 1 if there are any.
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

func main() {
	var o options
	flag.StringVar(&o.left, "left", "", "host:port of the broker that is right, or its recorded answers ("+transcriptSuffix+")")
	flag.StringVar(&o.right, "right", "", "host:port of the broker to compare with it")
	flag.StringVar(&o.only, "run", "", "only the cases whose name this regular expression matches")
	flag.StringVar(&o.accepted, "accepted", "", "file of accepted differences: a regular expression over the difference's line, a tab, the reason")
	flag.StringVar(&o.id, "id", fmt.Sprintf("%x", time.Now().Unix()&0xffffff), "part of the names of topics and groups; another one for each run against brokers that keep their data")
	flag.StringVar(&o.record, "record", "", "write the left broker's answers to this file ("+transcriptSuffix+"), to compare with later")
	flag.BoolVar(&o.acls, "acls", false, "the cases about permissions, for a broker with an authorizer that lets User:alice log in with SASL/PLAIN two ports above the given one")
	flag.BoolVar(&o.verbose, "v", false, "print every answer of the left broker too")
	flag.BoolVar(&o.list, "list", false, "print the cases' names and end")
	flag.Parse()
	left, err := conform(o, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(2)
	}
	if left > 0 {
		os.Exit(1)
	}
}

type options struct {
	left, right, only, accepted, id, record string
	acls, verbose, list                     bool
}

// conform runs the cases against both brokers and returns how many differences are left.
func conform(o options, out io.Writer) (int, error) {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return 0, err
	}
	all := cases()
	if o.acls {
		all = aclCases()
	}
	all = slices.DeleteFunc(all, func(c kase) bool { return !only.MatchString(c.name) })
	if o.list {
		for _, c := range all {
			fmt.Fprintln(out, c.name)
		}
		return 0, nil
	}
	if o.left == "" || o.right == "" && o.record == "" {
		return 0, errors.New("give both brokers, -left host:port and -right host:port, or one and -record FILE")
	}
	accepted, err := readAccepted(o.accepted)
	if err != nil {
		return 0, err
	}
	left, right := &side{}, &side{broker: &broker{address: o.right, id: o.id}}
	if strings.HasSuffix(o.left, transcriptSuffix) {
		if left.transcript, err = readTranscript(o.left); err != nil {
			return 0, err
		}
	} else {
		left.broker = &broker{address: o.left, id: o.id}
	}
	serves := map[int16][2]int16{}
	for _, s := range []*side{left, right} {
		if s.broker == nil {
			serves = s.transcript.Serves
			continue
		}
		if o.right == "" && s == right {
			continue
		}
		if err := s.broker.ready(); err != nil {
			return 0, fmt.Errorf("broker %s: %w", s.broker.address, err)
		}
		serves = agree(serves, s.broker.serves)
	}
	for _, s := range []*side{left, right} {
		if s.broker != nil {
			s.broker.serves = serves
		}
	}
	record := &transcript{Serves: serves, Answers: map[string][]step{}}
	if was, err := readTranscript(o.record); o.record != "" && err == nil {
		record = was // some cases again
	}
	steps, open, excused := 0, 0, 0
	for _, c := range all {
		var answers [2][]step
		done := make(chan struct{})
		go func() { // both at once
			defer close(done)
			if o.right != "" {
				answers[1] = runCase(c, right.broker)
			}
		}()
		if left.broker != nil {
			answers[0] = runCase(c, left.broker)
		} else {
			answers[0] = left.transcript.Answers[c.name]
		}
		<-done
		record.Answers[c.name] = answers[0]
		for _, s := range answers[0] {
			if o.verbose {
				fmt.Fprintf(out, "    %s/%s %v\n", c.name, s.Label, s.Fields)
			}
		}
		steps += len(answers[0])
		if o.right == "" {
			continue
		}
		for _, d := range compare(c.name, answers[0], answers[1]) {
			if accepted.excuse(d) {
				excused++
				continue
			}
			open++
			fmt.Fprintln(out, d)
		}
	}
	if o.record != "" {
		return 0, record.write(o.record)
	}
	if o.only == "" {
		for _, a := range accepted {
			if a.used == 0 && !strings.HasPrefix(a.reason, dependsOnTiming) {
				open++
				fmt.Fprintf(out, "accepted, but it did not happen: %s\n", a.pattern)
			}
		}
	}
	fmt.Fprintf(out, "%d cases, %d answers compared, %d differences accepted, %d left\n", len(all), steps, excused, open)
	return open, nil
}

// dependsOnTiming begins the reason of an accepted difference that a run may not show.
const dependsOnTiming = "sometimes: "

// excuse is a line of the file of accepted differences.
type excuse struct {
	pattern *regexp.Regexp
	reason  string
	used    int
}

type excuses []*excuse

func (e excuses) excuse(difference string) bool {
	for _, a := range e {
		if a.pattern.MatchString(difference) {
			a.used++
			return true
		}
	}
	return false
}

func readAccepted(name string) (excuses, error) {
	if name == "" {
		return nil, nil
	}
	f, err := os.Open(filepath.Clean(name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	var list excuses
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := lines.Text()
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		pattern, reason, ok := strings.Cut(line, "\t")
		if !ok || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("%s: %q has no reason; write the expression, a tab, the reason", name, line)
		}
		re, err := regexp.Compile(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		list = append(list, &excuse{pattern: re, reason: strings.TrimSpace(reason)})
	}
	return list, nil
}
