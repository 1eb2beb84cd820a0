//go:build unix

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

const pagePath = "docs/operate/migrate.md"

// page hands out the commands and files of the page in their order. So a block that is added, removed or moved fails the suite.
type page struct {
	blocks []string
}

// readPage takes the page's blocks. Those marked tour have a test of their own.
func readPage(places *strings.Replacer) (*page, error) {
	text, err := os.ReadFile(pagePath)
	if err != nil {
		return nil, err
	}

	p := &page{}
	for _, block := range regexp.MustCompile("(?ms)^```([^\n]*)\n(.*?)\n```$").FindAllStringSubmatch(string(text), -1) {
		if !strings.Contains(block[1], "tour") {
			p.blocks = append(p.blocks, places.Replace(block[2]))
		}
	}
	return p, nil
}

// next returns the next block, which must have some words.
func (p *page) next(words string) (string, error) {
	if len(p.blocks) == 0 {
		return "", fmt.Errorf("%s has no further block, but the suite expects one with %q", pagePath, words)
	}

	block := p.blocks[0]
	if !strings.Contains(block, words) {
		return "", fmt.Errorf("the suite expects %q in the next block of %s, which is: %s", words, pagePath, block)
	}

	p.blocks = p.blocks[1:]
	return block, nil
}

// finished returns an error if a block has not been used.
func (p *page) finished() error {
	if len(p.blocks) > 0 {
		return fmt.Errorf("the suite does not run this block of %s: %s", pagePath, p.blocks[0])
	}
	return nil
}
